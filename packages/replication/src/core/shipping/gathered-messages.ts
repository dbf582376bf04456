import type { EpochHistoryItem, PositionItem, WireMessage } from './wire.js';

/** Maximum number of items and epoch starts in one message, far below what a message may hold. */
const weightMax = 16_384;

type ListMessage =
  | { readonly kind: 'epoch-histories'; readonly items: EpochHistoryItem[] }
  | { readonly kind: 'positions'; readonly items: PositionItem[] };

interface Gathered {
  readonly stream: number;
  readonly message: ListMessage;
  weight: number;
}

/** Joins the messages with which replicas attach. One change of the assignments can open hundreds of epochs. */
export class GatheredMessages {
  #gathered: Gathered[] = [];

  get isEmpty(): boolean {
    return this.#gathered.length === 0;
  }

  /** Returns false for a message of another kind, which must be sent after those that were gathered. */
  add(stream: number, message: WireMessage): boolean {
    if (message.kind === 'epoch-histories') {
      for (const item of message.items) this.#itemsFor(stream, message.kind, 1 + item.lineage.length).push(item);
      return true;
    }
    if (message.kind !== 'positions') return false;
    for (const item of message.items) this.#itemsFor(stream, message.kind, 1).push(item);
    return true;
  }

  /** Removes the messages. Those of one stream are in the order in which their items were added. */
  take(): readonly { readonly stream: number; readonly message: WireMessage }[] {
    const gathered = this.#gathered;
    this.#gathered = [];
    return gathered;
  }

  #itemsFor(stream: number, kind: ListMessage['kind'], weight: number): (EpochHistoryItem | PositionItem)[] {
    let last = this.#gathered.findLast((each) => each.stream === stream);
    if (last?.message.kind !== kind || last.weight >= weightMax) {
      last = { stream, message: { kind, items: [] }, weight: 0 };
      this.#gathered.push(last);
    }
    last.weight += weight;
    return last.message.items;
  }
}

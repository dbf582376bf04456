/**
 * "Branch in new chat" copies the earlier messages of a chat. One message is one memory, so a copy belongs to the chat
 * that had it first. An export lists a branch before that chat, so the copies wait for the end of the import.
 */
import { digest } from '@engram/common/digest';
import { filePrefixIn } from '@engram/agents/origins';
import type { Exchange } from './entries.js';

export interface Copy {
  readonly exchange: Exchange;
  /** The ids of its request in the chats that it has come through. The chat that had it first is last. Empty if none is known. */
  readonly sourceIds: readonly string[];
  /** Its id if that chat shows another answer. All branches with this answer share it. */
  readonly otherAnswerId: string;
}

const waitingCharactersMax = 32 * 1_048_576;
const knownRequestsMax = 500_000;

export class WaitingCopies {
  #exchanges: Exchange[] = [];
  #characters = 0;
  /** By the key of a request, the prefix of the ids in the chat that had it first. */
  readonly #firstChats = new Map<string, string>();

  get isFull(): boolean {
    return this.#characters > waitingCharactersMax;
  }

  noteRequests({ id, ownRequests = [] }: Exchange): void {
    const prefix = filePrefixIn(id)!;
    for (const key of ownRequests)
      if (this.#firstChats.size < knownRequestsMax) this.#firstChats.getOrInsert(key, prefix);
  }

  add(exchange: Exchange): void {
    this.#exchanges.push(exchange);
    for (const { content } of exchange.parts) this.#characters += String(content).length;
  }

  take(): Copy[] {
    const exchanges = this.#exchanges.map((exchange) => this.#withSource(exchange));
    this.#exchanges = [];
    this.#characters = 0;
    const sources = new Map(exchanges.map(({ id, copyOf }) => [id, copyOf?.id]));
    return exchanges.map((exchange) => {
      if (exchange.copyOf === undefined) return { exchange, sourceIds: [], otherAnswerId: exchange.id };
      const chain = new Set([exchange.copyOf.id]);
      for (const id of chain) chain.add(sources.get(id) ?? id);
      const sourceIds = [...chain];
      const first = sourceIds.at(-1)!;
      const otherAnswerId = first.replace(/\w+$/, (request) => digest([request, exchange.copyOf!.answer], 8));
      return { exchange, sourceIds, otherAnswerId };
    });
  }

  #withSource(exchange: Exchange): Exchange {
    const { id, unmarkedCopy } = exchange;
    if (unmarkedCopy === undefined) return exchange;
    const prefix = this.#firstChats.get(unmarkedCopy.request);
    if (prefix === undefined) return exchange;
    return { ...exchange, copyOf: { id: id.replace(filePrefixIn(id)!, prefix), answer: unmarkedCopy.answer } };
  }
}

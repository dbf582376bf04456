import type { NodeId, Random } from '@engram/kernel';

/** Limit of members that may be served out of turn. Further members wait for their turn. */
const urgentMax = 64;
/** Between two regular turns. A member that is suspected again and again would otherwise keep all others from their turns. */
const earlyTurnsMax = 2;

/**
 * Serves all members in a random order, then in another one. No member waits longer than two rounds, and each node
 * uses its own order (SWIM, section 4.3). A new member gets a random place in the current round. Probes and gossip
 * both use such rounds, so the transmissions of a message reach as many different members.
 */
export class ProbeOrder {
  readonly #random: Random;
  #ids: NodeId[] = [];
  readonly #places = new Map<NodeId, number>();
  /** All members before this index had their turn in this round. */
  #next = 0;
  readonly #urgent = new Set<NodeId>();
  /** How often each member was served out of turn since the last regular turn. */
  readonly #earlyTurns = new Map<NodeId, number>();

  constructor(random: Random) {
    this.#random = random;
  }

  get size(): number {
    return this.#ids.length;
  }

  add(id: NodeId): void {
    if (this.#places.has(id)) return;
    this.#place(id, this.#ids.length);
    this.#swap(this.#ids.length - 1, this.#next + this.#random.below(this.#ids.length - this.#next));
  }

  remove(id: NodeId): void {
    this.#urgent.delete(id);
    this.#earlyTurns.delete(id);
    let place = this.#places.get(id);
    if (place === undefined) return;
    if (place < this.#next) {
      this.#next--;
      this.#swap(place, this.#next);
      place = this.#next;
    }
    this.#swap(place, this.#ids.length - 1);
    this.#ids.pop();
    this.#places.delete(id);
  }

  /** Serves this member next, or after one regular turn if it has used up its early turns. */
  prioritize(id: NodeId): void {
    if (this.#places.has(id) && this.#urgent.size < urgentMax) this.#urgent.add(id);
  }

  next(): NodeId | undefined {
    for (const id of this.#urgent) {
      const turns = this.#earlyTurns.get(id) ?? 0;
      if (turns === earlyTurnsMax) continue;
      this.#urgent.delete(id);
      this.#earlyTurns.set(id, turns + 1);
      return id;
    }
    this.#earlyTurns.clear();
    if (this.#ids.length === 0) return undefined;
    if (this.#next >= this.#ids.length) this.#reshuffle();
    const id = this.#ids[this.#next];
    this.#next++;
    return id;
  }

  #reshuffle(): void {
    this.#ids = this.#random.shuffle(this.#ids);
    for (const [place, id] of this.#ids.entries()) this.#places.set(id, place);
    this.#next = 0;
  }

  #place(id: NodeId, place: number): void {
    this.#ids[place] = id;
    this.#places.set(id, place);
  }

  #swap(a: number, b: number): void {
    const [idA, idB] = [this.#ids[a] as NodeId, this.#ids[b] as NodeId];
    this.#place(idA, b);
    this.#place(idB, a);
  }
}

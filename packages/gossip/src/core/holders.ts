/** The other processes, as a link tells them to its map. */
export interface Peers {
  readonly peers: readonly string[];
  /** Those of the peers with which the map begins comparisons. */
  readonly compared: readonly string[];
  /** Those of the peers that are known not to have the map. They get no pushes. */
  readonly absent?: ReadonlySet<string> | undefined;
  /** Further processes that run, and that no connection reaches. */
  readonly routeless?: readonly string[] | undefined;
}

/**
 * Which members of a cluster may hold a map. A member counts as a holder until it says that it has no such map, and again from
 * its next message on.
 *
 * Invariant: a map never takes a holder for absent that has opened before it. So even if the first messages of a new holder
 * are lost, the neighbours of each holder lead to the oldest one, and the comparisons connect all.
 */
export class Holders {
  readonly #self: string;
  /** By member, the number of its messages. */
  #members = new Map<string, number>();
  readonly #absent = new Set<string>();

  constructor(self: string) {
    this.#self = self;
  }

  get peers(): Peers {
    const peers = [...this.#members.keys()];
    const holders = peers.filter((name) => !this.#absent.has(name));
    return { peers, compared: neighboursOf(this.#self, holders), absent: new Set(this.#absent) };
  }

  /** A member that returns may have opened the map meanwhile, so it counts as a holder. */
  setMembers(names: readonly string[]): void {
    this.#members = new Map(names.map((name) => [name, this.messagesOf(name)]));
    for (const name of this.#absent) if (!this.#members.has(name)) this.#absent.delete(name);
  }

  messagesOf(name: string): number {
    return this.#members.get(name) ?? 0;
  }

  /** Returns whether the member was absent. */
  heardFrom(name: string): boolean {
    if (this.#members.has(name)) this.#members.set(name, this.messagesOf(name) + 1);
    return this.#absent.delete(name);
  }

  /**
   * A member has said that it has no such map. Returns whether that is news.
   *
   * @param messages Its `messagesOf` when it was asked. The first message of a map that has just opened can overtake the answer.
   */
  foundAbsent(name: string, messages: number): boolean {
    if (this.#members.get(name) !== messages || this.#absent.has(name)) return false;
    this.#absent.add(name);
    return true;
  }
}

/**
 * The peers at the distances 1, 2, 4 … after this process, by name. If all know each other, these few connect them, and a
 * new process is not sent the whole map by everybody.
 */
export function neighboursOf(self: string, peers: readonly string[]): readonly string[] {
  const ring = [...peers, self].sort();
  const neighbours: string[] = [];
  for (let distance = 1; distance < ring.length; distance *= 2)
    neighbours.push(ring[(ring.indexOf(self) + distance) % ring.length]!);
  return neighbours;
}

/** An actor that has met this many peers is not used again after a restart. */
const peersMax = 256;

/**
 * The actor in the file of a map. The file may be an older copy or have lost its end, and nothing in it shows that. Its actor
 * would then number new operations like those that only peers still have, and a merge would drop both. So a start goes on with
 * the actor only if its peers confirm the file. Otherwise it takes a new one, whose name begins like that of the first.
 */
export class StoredActor {
  readonly #origin: string;
  #name: string | undefined;
  /** What the names of all actors of the file begin with, while it is in doubt. */
  #family: string | undefined;
  /** The peers that may have operations of the actor from earlier starts, and those of this start. */
  #earlierPeers: readonly string[] = [];
  readonly #peers = new Set<string>();

  /** @param origin Names this start of the map. */
  constructor(origin: string) {
    this.#origin = origin;
  }

  /** Undefined until the map has needed an actor. */
  get name(): string | undefined {
    return this.#name;
  }

  /** Whether it is still open if the file has all that its actors wrote. */
  get isInDoubt(): boolean {
    return this.#family !== undefined;
  }

  /** Whether an actor in a value is one of an earlier start with this file, which is in doubt. */
  isEarlier(actor: string): boolean {
    return this.#family !== undefined && actor.startsWith(this.#family) && !actor.includes(this.#origin);
  }

  get peers(): readonly string[] {
    return [...new Set([...this.#earlierPeers, ...this.#peers])];
  }

  /** Release 0.3.0 stores no peers. */
  load(name: string, peers: unknown): void {
    this.#name = name;
    this.#family = name.split('-')[0];
    this.#earlierPeers = Array.isArray(peers) ? peers.map(String) : [];
  }

  use(): string {
    return (this.#name ??= this.#origin);
  }

  /** Returns whether there is something new to save. */
  met(peer: string): boolean {
    if (this.#peers.has(peer) || this.#peers.size === peersMax) return false;
    this.#peers.add(peer);
    return this.#name !== undefined;
  }

  /**
   * Decides on the actor, before the first write of a start.
   *
   * @param equal The peers that have nothing that this map lacks.
   * @param expectsPeers Whether to know no peer may just mean that all are down.
   */
  confirm(equal: ReadonlySet<string>, expectsPeers: boolean): void {
    const { peers } = this;
    const isConfirmed =
      peers.length === 0 ? !expectsPeers : peers.length < peersMax && peers.every((peer) => equal.has(peer));
    if (isConfirmed) this.#family = undefined;
    else if (this.isInDoubt) this.load(`${this.#family}-${this.#origin}`, []);
  }

  /** A peer has operations that the file lacks. Another process may use a copy of it, so the whole family is given up. */
  abandon(): void {
    this.load(this.#origin, []);
    this.#family = undefined;
  }
}

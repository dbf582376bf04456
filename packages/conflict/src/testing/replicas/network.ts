/** Knows which changes each replica has received, and what the network may deliver next. It calls no code of the user. */
import type { AnyReplicas } from './replicas.js';

/** A set of changes, with a bit for each. */
export type Changes = bigint;

export interface Envelope<Content> {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly content: Content;
  readonly changes: Changes;
  /** The changes that happened before it was sent. */
  readonly past: Changes;
  readonly isChange: boolean;
  hasArrived: boolean;
}

const includes = (all: Changes, some: Changes): boolean => (some & ~all) === 0n;

export class Network<Content> {
  readonly #rules: Pick<AnyReplicas, 'order' | 'delivery'>;
  #sent: Envelope<Content>[] = [];
  /** Invariant: the past of a replica includes what it has received. */
  readonly #received: Changes[] = [];
  readonly #pasts: Changes[] = [];
  #all: Changes = 0n;

  constructor(rules: Pick<AnyReplicas, 'order' | 'delivery'>) {
    this.#rules = rules;
  }

  receivedBy(replica: number): Changes {
    return this.#received[replica] ?? 0n;
  }

  hasAll(replica: number, changes = this.#all): boolean {
    return includes(this.receivedBy(replica), changes);
  }

  /** Whether the replica has received a change before one that it may build on. */
  hasGap(replica: number): boolean {
    return !this.hasAll(replica, this.#pasts[replica] ?? 0n);
  }

  /** Returns the new change. */
  change(replica: number): Changes {
    const change = this.#all + 1n;
    this.#all |= change;
    this.#learn(replica, change, change);
    return change;
  }

  /** Without `change`, the message has all that its sender has. */
  send(id: number, from: number, to: number, content: Content, change?: Changes): void {
    const changes = change ?? this.receivedBy(from);
    const past = this.#pasts[from] ?? 0n;
    this.#sent.push({ id, from, to, content, changes, past, isChange: change !== undefined, hasArrived: false });
  }

  inFlight(): Envelope<Content>[] {
    return this.#sent.filter(({ hasArrived }) => !hasArrived);
  }

  arrived(): Envelope<Content>[] {
    return this.#sent.filter(({ hasArrived }) => hasArrived);
  }

  /** After this, no earlier message can arrive again. */
  forgetArrived(): void {
    this.#sent = this.inFlight();
  }

  inFlightTo(replica: number): Envelope<Content>[] {
    return this.#sent.filter(({ to, hasArrived }) => to === replica && !hasArrived);
  }

  /** Yields the messages that must arrive before this one, and then this one if the rules allow. Each counts as received. */
  *deliver(id: number, to: number): Iterable<{ readonly envelope: Envelope<Content>; readonly isRepeat: boolean }> {
    const envelope = this.#sent.find((one) => one.id === id && one.to === to);
    if (!envelope) return;
    for (const earlier of this.#sent.slice(0, this.#sent.indexOf(envelope)))
      if (earlier.to === to && !earlier.hasArrived && this.#mustPrecede(earlier, envelope))
        yield* this.deliver(earlier.id, to);
    const isRepeat = envelope.hasArrived || (envelope.isChange && this.hasAll(to, envelope.changes));
    envelope.hasArrived = true;
    if (isRepeat && this.#rules.delivery === 'exactly-once') return;
    this.#learn(to, envelope.changes, envelope.past);
    yield { envelope, isRepeat };
  }

  #learn(replica: number, changes: Changes, past: Changes): void {
    this.#received[replica] = this.receivedBy(replica) | changes;
    this.#pasts[replica] = (this.#pasts[replica] ?? 0n) | past;
  }

  #mustPrecede(earlier: Envelope<Content>, later: Envelope<Content>): boolean {
    const { order = 'any' } = this.#rules;
    if (order === 'any') return false;
    return earlier.from === later.from || (order === 'causal' && includes(later.past, earlier.changes));
  }
}

import type { Random } from '../random.js';
import type { SimContext } from './context.js';
import type { DelayOptions, ResolvedLinkOptions } from './link-options.js';
import { TieBreaker } from './timeline.js';
import { copyOf } from './copy-of.js';

/** Why a datagram never reached a handler. */
export const dropReasons = [
  /** Lost by the `loss` option of the link. */
  'loss',
  /** The direction is blocked, or the nodes are in different partitions. */
  'blocked',
  /** Larger than `datagramBytesMax` of the link. */
  'too-large',
  /** The queue of the link is full. */
  'congested',
  /** No node owns the address. */
  'unreachable',
  /** The owner of the address is not running. */
  'dead',
  /** The owner is paused and its socket buffer is full. */
  'buffer-full',
  /** The owner never called `onReceive`. */
  'not-listening',
  /** The owner was killed while it was paused, and the datagram was still in its socket buffer. */
  'killed',
] as const;
/** Why a datagram did not arrive. */
export type DropReason = (typeof dropReasons)[number];

/** The effect of a link on one datagram. */
export interface DeliveryOutcome {
  dropped: DropReason | undefined;
  /** Microseconds of virtual time. */
  arrivesAt: number;
  /** When a duplicate arrives; 0 if there is none. */
  duplicateArrivesAt: number;
  corrupted: boolean;
}

/**
 * One direction between two nodes. Every datagram draws the same five random words, whatever the options are, so a
 * change of one chance does not affect later datagrams. Draws for rare cases come from a separate stream.
 */
export class Link {
  options: ResolvedLinkOptions;
  /** The version of the rules that `options` comes from. Newer rules in the network cause a new lookup. */
  version: number;
  readonly ties: TieBreaker;
  readonly #from: string;
  readonly #to: string;
  readonly #context: Pick<SimContext, 'freshRandom'>;
  #usual: Random | undefined;
  #rare: Random | undefined;
  #streams: Random | undefined;
  #lastArrival = 0;
  #drainedAt = 0;

  constructor(
    from: string,
    to: string,
    options: ResolvedLinkOptions,
    version: number,
    tieKey: number,
    context: Pick<SimContext, 'freshRandom'>,
  ) {
    this.#from = from;
    this.#to = to;
    this.options = options;
    this.version = version;
    this.ties = new TieBreaker(tieKey);
    this.#context = context;
  }

  /** Decides what happens to one datagram sent at `now`. Writes the result into `fate`, which saves an allocation. */
  planDelivery(bytes: number, now: number, fate: DeliveryOutcome): void {
    const random = (this.#usual ??= this.#fresh(''));
    const options = this.options;
    const lost = occurs(options.loss, random.uint32());
    const doubled = occurs(options.duplicate, random.uint32());
    const heldBack = occurs(options.reorder, random.uint32());
    fate.corrupted = occurs(options.corrupt, random.uint32()) && bytes > 0;
    const delayUs = delayUsAt(options.delay, random.uint32() / 0x1_0000_0000);
    fate.dropped = this.#refusal(bytes, now) ?? (lost ? 'loss' : undefined);
    if (fate.dropped !== undefined) return;
    const arrival = this.enqueue(bytes, now) + delayUs;
    fate.arrivesAt = heldBack ? arrival + this.#extraUs() : this.inOrder(arrival);
    fate.duplicateArrivesAt = doubled ? fate.arrivesAt + this.#extraUs() : 0;
  }

  /** A copy with one to eight of its bits flipped. */
  flip(bytes: Uint8Array): Uint8Array {
    const random = this.#rareRandom();
    const flipped = copyOf(bytes);
    for (let flips = 1 + random.below(8); flips > 0; flips--) {
      const bit = random.below(bytes.length * 8);
      flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
    }
    return flipped;
  }

  /** A random decision for a connection. It draws one word, whatever `p` is. */
  streamChance(p: number): boolean {
    return occurs(p, this.#streamRandom().uint32());
  }

  streamBelow(n: number): number {
    return this.#streamRandom().below(n);
  }

  streamDelayUs(): number {
    return delayUsAt(this.options.delay, this.#streamRandom().uint32() / 0x1_0000_0000);
  }

  /** Adds bytes to the queue of the link. Returns the time at which the last of them leaves it. */
  enqueue(bytes: number, now: number): number {
    if (this.options.bytesPerSecond === Infinity) return now;
    this.#drainedAt = Math.max(now, this.#drainedAt) + Math.ceil((bytes * 1_000_000) / this.options.bytesPerSecond);
    return this.#drainedAt;
  }

  /**
   * Keeps datagrams in the order of sending: each arrives at least one microsecond after the previous one, so ties
   * cannot swap them.
   */
  inOrder(arrival: number): number {
    this.#lastArrival = Math.max(arrival, this.#lastArrival + 1);
    return this.#lastArrival;
  }

  #refusal(bytes: number, now: number): DropReason | undefined {
    const { blocked, datagramBytesMax, bytesPerSecond, queueBytesMax } = this.options;
    if (bytes > datagramBytesMax) return 'too-large';
    if (blocked) return 'blocked';
    if (bytesPerSecond === Infinity) return undefined;
    const queuedBytes = (Math.max(0, this.#drainedAt - now) * bytesPerSecond) / 1_000_000;
    return queuedBytes + bytes > queueBytesMax ? 'congested' : undefined;
  }

  #extraUs(): number {
    return 1 + Math.floor(this.#rareRandom().float() * this.options.reorderMsMax * 1_000);
  }

  #rareRandom(): Random {
    return (this.#rare ??= this.#fresh('/rare'));
  }

  #streamRandom(): Random {
    return (this.#streams ??= this.#fresh('/streams'));
  }

  #fresh(kind: string): Random {
    return this.#context.freshRandom(`link/${this.#from}>${this.#to}${kind}`);
  }
}

function occurs(p: number, word: number): boolean {
  return word < p * 0x1_0000_0000;
}

/**
 * The delay at quantile `u` in [0, 1), in whole microseconds. It uses only the four basic operations, which give the
 * same result on every platform. Logarithms may not.
 */
export function delayUsAt(delay: DelayOptions, u: number): number {
  return Math.round(delayMsAt(delay, u) * 1_000);
}

function delayMsAt({ minMs, medianMs, p99Ms, maxMs }: DelayOptions, u: number): number {
  if (u < 0.5) return minMs + (medianMs - minMs) * (u / 0.5);
  if (u >= 0.99) return p99Ms + (maxMs - p99Ms) * ((u - 0.99) / 0.01);
  // The linear term keeps delays from piling up at the median. Together with the sixth power, it puts the 90th
  // percentile of the default options close to that of a lognormal distribution through the same points.
  const along = (u - 0.5) / 0.49;
  const cubed = along * along * along;
  return medianMs + (p99Ms - medianMs) * (0.1 * along + 0.9 * cubed * cubed);
}

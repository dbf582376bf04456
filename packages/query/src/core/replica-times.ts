import { instant, msBetween, plusMs, type Instant } from '@engram/kernel';

/** How many answers of a replica are remembered. */
const answersMax = 128;
/** What a replica is expected to need before it has answered. */
const unknownMs = 20;
/** After so many questions in a row that another replica answered first, a replica is asked last. */
const lostMax = 3;
/** Once in this time, a replica that is asked last gets a question all the same. */
const probeEveryMs = 1_000;
/** A replica is silent when it has sent nothing for this multiple of its usual time, and for at least `unknownMs`. */
const silenceFactor = 1.5;

/** What is known about one replica of a shard. */
interface Known {
  readonly answers: number[];
  next: number;
  lost: number;
  probeAt: Instant;
  /** When it last sent hits, to any search. */
  heardAt: Instant;
  /** Whether, since then, another replica has answered a question that this one got earlier. */
  isOvertaken: boolean;
  /** When its silence last allowed a question beyond the budget. */
  doubtedAt: Instant;
}

/**
 * How long the machines of the replicas take to answer, and how many questions may be asked twice. Shared by all searches.
 */
export class ReplicaTimes {
  readonly #percentile: number;
  readonly #extraShare: number;
  readonly #known = new Map<string, Known>();
  /** Questions that may be asked twice. Each answer adds a share of one. */
  #extra = extraMax;

  /**
   * @param percentile The share of its answers within which a replica is expected to answer, from 0 to 1.
   * @param extraShare How many further questions there may be for each answer.
   */
  constructor(percentile = 0.95, extraShare = 0.05) {
    this.#percentile = percentile;
    this.#extraShare = extraShare;
  }

  /** After this time without an answer, another replica is asked as well. In milliseconds. */
  expectedMs(replica: string): number {
    const { answers } = this.#of(replica);
    if (answers.length === 0) return unknownMs;
    const sorted = [...answers].sort((a, b) => a - b);
    return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * this.#percentile))]!;
  }

  /** The order in which to ask replicas. Those that hang come last. */
  ordered(replicas: readonly string[], now: Instant): readonly number[] {
    const hangs = replicas.map((replica) => this.#hangs(replica, now));
    return replicas.map((_, index) => index).sort((a, b) => Number(hangs[a]) - Number(hangs[b]) || a - b);
  }

  /** Takes one of the questions that may be asked twice. */
  takeExtra(): boolean {
    if (this.#extra < 1) return false;
    this.#extra -= 1;
    return true;
  }

  /**
   * Whether a question that has waited since `askedAt` may go elsewhere without the budget, which only answers refill.
   * A silent replica loses one question at a time. If another replica answers that one, the silent one hangs and loses all.
   * So a pause of this process, or of all replicas, does not double the load.
   */
  takeFailover(replica: string, askedAt: Instant, now: Instant): boolean {
    const known = this.#of(replica);
    const silenceMs = Math.max(unknownMs, silenceFactor * this.expectedMs(replica));
    if (msBetween(known.heardAt, now) < silenceMs) return false;
    if (known.isOvertaken) return true;
    if (msBetween(askedAt, now) < silenceMs || msBetween(known.doubtedAt, now) < silenceMs) return false;
    known.doubtedAt = now;
    return true;
  }

  /** A replica has sent some or all of its hits. */
  heard(replica: string, now: Instant): void {
    const known = this.#of(replica);
    known.heardAt = now;
    known.isOvertaken = false;
  }

  /** Another replica was asked later, and answered first. */
  overtaken(replica: string): void {
    this.#of(replica).isOvertaken = true;
  }

  /** A replica has sent all hits that were needed. */
  answered(replica: string, ms: number): void {
    const known = this.#of(replica);
    known.answers[known.next] = ms;
    known.next = (known.next + 1) % answersMax;
    known.lost = 0;
    this.#extra = Math.min(extraMax, this.#extra + this.#extraShare);
  }

  /** Another replica answered first, or the time was up. */
  lost(replica: string, now: Instant): void {
    const known = this.#of(replica);
    known.lost += 1;
    known.probeAt = plusMs(now, probeEveryMs);
  }

  #hangs(replica: string, now: Instant): boolean {
    const { lost, probeAt } = this.#of(replica);
    return lost >= lostMax && msBetween(now, probeAt) > 0;
  }

  #of(replica: string): Known {
    const known = this.#known.get(replica);
    if (known) return known;
    // Shards that are chosen for each query may have any number of names.
    if (this.#known.size === replicasMax) this.#known.clear();
    const unknown: Known = {
      answers: [],
      next: 0,
      lost: 0,
      probeAt: instant(0),
      heardAt: instant(0),
      isOvertaken: false,
      doubtedAt: instant(0),
    };
    this.#known.set(replica, unknown);
    return unknown;
  }
}

/** More replicas are not remembered. */
const replicasMax = 10_000;
/** Questions that may be asked twice in a burst. */
const extraMax = 10;

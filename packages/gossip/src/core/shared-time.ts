import { instant, msBetween, type Instant } from '@engram/kernel';

/** How well a process knows the time of its map. Where the clocks have no majority, the higher standing decides. */
const standings = { jumped: -1, unknown: 0, own: 1, shared: 2, majority: 3 } as const;

/**
 * What a process tells a peer: its wall clock, how far the time of its map is ahead of that, its standing, and 1 if that time
 * may be about to step.
 */
export type Reading = readonly [wallMs: number, offsetMs: number, standing: number, mayStep: number];

/**
 * Whether some deadlines were given by the time that this process goes by. Only those follow its next step, because others may
 * have made that step already. The answer of a peer can change it after the deadlines have arrived.
 */
export interface Basis {
  isOwnTime: boolean;
}

export const ownTime: Basis = Object.freeze({ isOwnTime: true });
export const otherTime: Basis = Object.freeze({ isOwnTime: false });

/** A peer's wall clock lies between these two times, each counted from the origin of this process's monotonic clock. */
interface Sample {
  readonly earliestMs: number;
  readonly latestMs: number;
  readonly offsetMs: number;
  readonly standing: number;
  readonly askedAt: Instant;
}

interface Peer {
  askedAt: Instant | undefined;
  sample: Sample | undefined;
  /** Of what it has sent since it was asked. Undefined while it is known to go by the own time. */
  basis: Basis | undefined;
}

/** A peer's clock that is ahead by up to this much is believed. One that differs by more is reported. */
export const clockSkewMsMax = 1_000;
/** Clocks that differ by less agree. */
const toleranceMs = 100;
/** A wall clock that gains or loses more between two looks has been set. */
const jumpMsMin = 500;
const peersMax = 16;
const refreshMs = 30_000;
const repeatMs = 2_000;
/** A peer that has not responded in this time loses its vote. */
const recountMs = 3_000;

const sinceOrigin = (at: Instant): number => msBetween(instant(0), at);
const nearest = (ms: number, earliestMs: number, latestMs: number): number =>
  Math.min(Math.max(ms, earliestMs), latestMs);

function doubt(peer: Peer): void {
  peer.basis ??= { isOwnTime: false };
  peer.basis.isOwnTime = false;
}

/**
 * The time of a map, by which its processes give deadlines, judge them, and stamp their writes. It is the median of their wall
 * clocks. Two clocks that differ have no median, and a deadline only needs all to agree. So they keep the time that the map had,
 * and where neither has the better claim, the earlier one, which ends no key. A process that is left alone keeps its offset.
 *
 * A sample counts for the time within its round trip that is nearest to the own, so right clocks never change anything.
 *
 * The standing of a process says how well it knows that time. Each response of a peer leads to `#decide`, which sets it anew.
 *
 * | standing   | its time is                                           | it begins when                                        |
 * |------------|-------------------------------------------------------|-------------------------------------------------------|
 * | `unknown`  | its own clock, and no deadline rests on that          | the process starts                                    |
 * | `own`      | its own clock, and deadlines may rest on that         | the map loads records or opens, and no peer has told  |
 * | `shared`   | the best claim among it and its peers                 | the clocks have no majority, or a response is missing |
 * | `majority` | that of the median, or of the nearer middle clock     | the clocks have a majority, and all peers have told   |
 * | `jumped`   | in doubt, so that every claim of a peer is the better | its clock is set; it ends within `#jumped`            |
 *
 * A change of the time passes through these states.
 *
 * | state      | kept in         | it begins when                             | it ends when                                    |
 * |------------|-----------------|--------------------------------------------|-------------------------------------------------|
 * | recounting | `#recountSince` | a majority or a split asks for a change    | all have responded again, or after `recountMs`  |
 * | stepping   | `#stepMs`       | the offset changes, or the clock is set    | the driver takes the step, and moves deadlines  |
 * | telling    | `#hasNews`      | a recount begins, or the time has changed  | the core takes the peers, and asks each         |
 * | ahead      | `#leftBehind`   | a peer may still go by an earlier time     | that peer agrees, or is no longer a peer        |
 */
export class SharedTime {
  /** A file does not say by which time it was written. It counts for the own once a peer shares that. */
  fileBasis: Basis = { isOwnTime: false };
  readonly #peers = new Map<string, Peer>();
  /** The own wall clock at the origin of the monotonic one. */
  #baseMs: number | undefined;
  #offsetMs = 0;
  #standing: number = standings.unknown;
  /**
   * Set while the peers are asked again, before they change the time. It lasts until all have answered, or for `recountMs`,
   * whatever the first answers say: these are no majority yet, and deadlines of a later time may have arrived.
   */
  #recountSince: Instant | undefined;
  #stepMs: number | undefined;
  #hasNews = false;
  /** These count for the own time once the step to it is made, which their deadlines must not follow. */
  readonly #agreed = new Set<Basis>();
  readonly #leftBehind = new Set<string>();

  /** How far the time of the map is ahead of the own wall clock. */
  get offsetMs(): number {
    return this.#offsetMs;
  }

  /** Whether `takeStep` has a result. */
  get hasStep(): boolean {
    return this.#stepMs !== undefined;
  }

  /** The peers that may go by an earlier time. At their step to this one, they must not postpone the deadlines of this process. */
  get leftBehind(): ReadonlySet<string> {
    return this.#leftBehind;
  }

  /** The time of the map, in milliseconds since 1970. */
  read(wallMs: number, now: Instant): number {
    const baseMs = wallMs - sinceOrigin(now);
    const hasJumped = Math.abs(baseMs - (this.#baseMs ?? baseMs)) > jumpMsMin;
    this.#baseMs = baseMs;
    if (this.#agreed.size > 0 && !this.hasStep) this.#adoptAgreed();
    if (hasJumped) this.#jumped(now);
    if (this.#recountSince !== undefined && msBetween(this.#recountSince, now) >= recountMs) this.#endRecount(now);
    return wallMs + this.#offsetMs;
  }

  /** The map has loaded records, or has opened. Their deadlines rest on its present time. */
  relyOnTime(): void {
    this.#standing = Math.max(this.#standing, standings.own);
  }

  reading(now: Instant): Reading {
    const mayStep = this.#recountSince === undefined ? 0 : 1;
    return [Math.round(this.#baseMs! + sinceOrigin(now)), this.#offsetMs, this.#standing, mayStep];
  }

  /** Of the deadlines that arrive from a peer now. */
  basisOf(name: string): Basis {
    const peer = this.#peers.get(name);
    if (!peer || this.#recountSince !== undefined) return otherTime;
    return peer.basis ?? ownTime;
  }

  /**
   * Whether to ask a peer that has sent a message. It then counts as asked.
   * @param isAhead The message has the step mark, so the news of a step may have been lost.
   */
  asks(name: string, hasNews: boolean, now: Instant, isAhead = false): boolean {
    const peer = this.#peerOf(name);
    if (!peer) return false;
    const pauseMs = peer.sample && !isAhead ? refreshMs : repeatMs;
    if (!hasNews && peer.askedAt !== undefined && msBetween(peer.askedAt, now) < pauseMs) return false;
    peer.askedAt = now;
    if (!peer.basis?.isOwnTime) peer.basis = { isOwnTime: true };
    return true;
  }

  /** Takes a response. Returns by how much the peer's clock is at least ahead, or behind if negative, when that is news. */
  heard(name: string, askedAt: Instant, reading: Reading, now: Instant): number | undefined {
    const peer = this.#peerOf(name);
    const before = peer?.sample;
    if (!peer || askedAt > now || (before && askedAt < before.askedAt)) return undefined;
    const [wallMs, offsetMs, standing, mayStep] = reading;
    // Wall clocks tell whole milliseconds.
    let earliestMs = wallMs - sinceOrigin(now) - 2;
    let latestMs = wallMs - sinceOrigin(askedAt) + 2;
    const isSameClock = before !== undefined && before.earliestMs <= latestMs && earliestMs <= before.latestMs;
    if (isSameClock) {
      // A late response must not blur what an earlier one has shown.
      earliestMs = Math.max(earliestMs, before.earliestMs);
      latestMs = Math.min(latestMs, before.latestMs);
    }
    const wasKnown = before !== undefined && this.#differs(before);
    peer.askedAt ??= askedAt;
    peer.sample = { earliestMs, latestMs, offsetMs, standing, askedAt };
    // A peer without a standing has no deadlines yet.
    const isApart = mayStep === 1 || (standing !== standings.unknown && !this.#agrees(peer.sample));
    if (isApart) doubt(peer);
    this.#decide(now);
    if (mayStep === 0 && this.#agrees(peer.sample)) {
      const isFollowed = isApart && offsetMs === (before?.offsetMs ?? offsetMs);
      if (isFollowed) this.#agreed.add(peer.basis!);
      this.#agreed.add(this.fileBasis);
      peer.basis = undefined;
      this.#leftBehind.delete(name);
    }
    // It may still know this process by an earlier start, which shared its time.
    if (latestMs + offsetMs < this.#baseMs! + this.#offsetMs - toleranceMs) this.#leftBehind.add(name);
    const isNews = this.#differs(peer.sample) && !wasKnown;
    return isNews ? Math.trunc(this.#clockOf(peer.sample) - this.#baseMs!) : undefined;
  }

  /** The time stays as it is. */
  forget(name: string): void {
    this.#peers.delete(name);
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#peers.keys()) if (!names.has(name)) this.#peers.delete(name);
    for (const name of this.#leftBehind) if (!names.has(name)) this.#leftBehind.delete(name);
  }

  /** The peers to ask now, and to tell that they should ask too. */
  takeNews(): readonly string[] {
    if (!this.#hasNews) return [];
    this.#hasNews = false;
    return [...this.#peers.keys()];
  }

  /**
   * How far the peers have moved the time since the last call. It is 0 if only the own clock was set, and undefined if neither
   * has happened.
   */
  takeStep(): number | undefined {
    const stepMs = this.#stepMs;
    this.#stepMs = undefined;
    return stepMs;
  }

  #peerOf(name: string): Peer | undefined {
    if (!this.#peers.has(name) && this.#peers.size < peersMax) {
      this.#peers.set(name, { askedAt: undefined, sample: undefined, basis: { isOwnTime: true } });
      // A recount takes the vote of a peer that does not answer, so it must ask each.
      this.#hasNews ||= this.#recountSince !== undefined;
    }
    return this.#peers.get(name);
  }

  #clockOf({ earliestMs, latestMs }: Sample): number {
    return nearest(this.#baseMs!, earliestMs, latestMs);
  }

  #adoptAgreed(): void {
    for (const basis of this.#agreed) basis.isOwnTime = true;
    this.#agreed.clear();
  }

  /** Whether the peer goes by the same time. */
  #agrees({ earliestMs, latestMs, offsetMs }: Sample): boolean {
    const ownMs = this.#baseMs! + this.#offsetMs;
    return Math.abs(nearest(ownMs, earliestMs + offsetMs, latestMs + offsetMs) - ownMs) <= toleranceMs;
  }

  #differs(sample: Sample): boolean {
    return Math.abs(this.#clockOf(sample) - this.#baseMs!) > clockSkewMsMax;
  }

  /** A process without peers cannot tell a wrong clock from a sleep of its machine, and follows its clock. */
  #jumped(now: Instant): void {
    this.#offsetMs = 0;
    // A peer that was opening when it last answered has kept the time too.
    this.#standing = standings.jumped;
    this.#recountSince = undefined;
    this.#decide(now);
    this.relyOnTime();
    this.#stepMs = 0;
    this.#hasNews = this.#peers.size > 0;
  }

  #endRecount(now: Instant): void {
    const silent: string[] = [];
    for (const [name, { sample }] of this.#peers) if (sample && sample.askedAt < this.#recountSince!) silent.push(name);
    for (const name of silent) this.#peers.delete(name);
    const offsetMs = this.#offsetMs;
    this.#decide(now, true);
    // They have no vote, but they still get deadlines.
    if (this.#offsetMs > offsetMs) for (const name of silent) this.#leftBehind.add(name);
  }

  #haveAllAnswered(): boolean {
    const since = this.#recountSince;
    if (since === undefined) return false;
    return [...this.#peers.values()].every(({ sample }) => sample && sample.askedAt >= since);
  }

  #decide(now: Instant, isRecounted = this.#haveAllAnswered()): void {
    const told = [...this.#peers.values()].map(({ sample }) => sample);
    const samples = told.filter((sample) => sample !== undefined);
    if (isRecounted) this.#recountSince = undefined;
    if (samples.length === 0) return;
    const [lowerMs, upperMs] = this.#middleClocksOf(samples);
    const hasMedian = upperMs - lowerMs <= toleranceMs;
    // Of four or more clocks, the middle two are right if only one is wrong.
    const claimMs = this.#bestClaimOf(samples);
    const boundedMs = samples.length > 1 ? nearest(claimMs, lowerMs, upperMs) : claimMs;
    const hasMajority = hasMedian || Math.abs(boundedMs - claimMs) > toleranceMs;
    const majorityMs = hasMedian ? nearest(this.#baseMs!, lowerMs, upperMs) : boundedMs;
    // Peers follow a majority, so it is claimed only if no answer is on its way.
    const standing = isRecounted || !told.includes(undefined) ? standings.majority : standings.shared;
    if (hasMajority && this.#confirms(majorityMs, isRecounted, now)) return this.#moveTo(majorityMs, standing);
    // Where the clocks are evenly split, a claim may be out of date, or rest on only a part of them.
    const isSplit = !hasMajority && samples.length > 1 && this.#standing >= standings.shared;
    if (isSplit && !this.#confirms(claimMs, isRecounted, now)) this.#standing = standings.shared;
    else this.#moveTo(claimMs, standings.shared);
  }

  /** Whether this is the present time, or a recount has just ended. If not, one begins or goes on. */
  #confirms(baseMs: number, isRecounted: boolean, now: Instant): boolean {
    const isNear = Math.abs(baseMs - this.#baseMs! - this.#offsetMs) <= toleranceMs;
    if (isNear || isRecounted) return true;
    this.#hasNews ||= this.#recountSince === undefined;
    this.#recountSince ??= now;
    return false;
  }

  /** Both are the same if the number of clocks is odd. */
  #middleClocksOf(samples: readonly Sample[]): readonly [lowerMs: number, upperMs: number] {
    const clocks = [this.#baseMs!, ...samples.map((sample) => this.#clockOf(sample))].sort((a, b) => a - b);
    return [clocks[(clocks.length - 1) >> 1]!, clocks[clocks.length >> 1]!];
  }

  #bestClaimOf(samples: readonly Sample[]): number {
    const ownMs = this.#baseMs! + this.#offsetMs;
    let best = { ms: ownMs, standing: Math.min(this.#standing, standings.shared) };
    for (const { earliestMs, latestMs, offsetMs, standing } of samples) {
      const ms = nearest(ownMs, earliestMs + offsetMs, latestMs + offsetMs);
      if (standing > best.standing || (standing === best.standing && ms < best.ms)) best = { ms, standing };
    }
    return best.ms;
  }

  #moveTo(baseMs: number, standing: number): void {
    this.#standing = standing;
    const wantedMs = Math.round(baseMs - this.#baseMs!);
    if (Math.abs(wantedMs - this.#offsetMs) <= toleranceMs) return;
    const offsetMs = Math.abs(wantedMs) <= toleranceMs ? 0 : wantedMs;
    const stepMs = offsetMs - this.#offsetMs;
    this.#stepMs = (this.#stepMs ?? 0) + stepMs;
    this.#offsetMs = offsetMs;
    for (const [name, { sample }] of stepMs > 0 ? this.#peers : [])
      if (!sample || !this.#agrees(sample)) this.#leftBehind.add(name);
    this.#hasNews = true;
    // A peer that has yet to answer may have stepped first.
    for (const peer of this.#peers.values()) if (peer.basis) doubt(peer);
  }
}

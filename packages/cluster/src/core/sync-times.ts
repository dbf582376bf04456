import { msBetween, type Instant } from '@engram/kernel';

/** Appends are averaged over at least this long. */
const windowMs = 2_000;
/** The median of so many windows is typical, so that two bad ones change nothing. */
const windows = 5;
/** After so long without an append, nothing is known about the disk. */
const staleMs = 30_000;
/** An append takes a few turns of the event loop, and each may be as late as a timer. */
const turnsOfAppend = 4;
/** A busy process makes many appends long, but only a fast disk makes one as short as this. */
const fastMs = 1;
/** A disk counts as fast until both so much time and so many appends have passed without a short one. */
const fastForMs = 600_000;
const fastForAppends = 16;
/** After a timer that is this late, the process counts as short of CPU. */
const busyLateMs = 20;
const busyForMs = 1_000;
/** For this long after such a timer, a long append says nothing about the disk. */
const doubtfulForMs = 5_000;

/** How long an append to the log typically takes, without the time in which it waited for a busy process. */
export class SyncTimes {
  #means: number[] = [];
  #window = { sumMs: 0, appends: 0, lateMs: 0 };
  #windowSince: Instant | undefined;
  #appendedAt: Instant | undefined;
  #fastAt: Instant | undefined;
  #appendsSinceFast = 0;
  #busyAt: Instant | undefined;

  /** An append has ended after `ms`. */
  appended(ms: number, now: Instant): void {
    if (this.#isStale(now)) [this.#means, this.#windowSince] = [[], undefined];
    this.#appendedAt = now;
    if (ms < fastMs) [this.#fastAt, this.#appendsSinceFast] = [now, 0];
    else if (!this.#wasBusy(doubtfulForMs, now)) this.#appendsSinceFast += 1;
    const window = this.#window;
    window.sumMs += ms;
    window.appends += 1;
    if (msBetween((this.#windowSince ??= now), now) < windowMs && ms < windowMs) return;
    this.#means = [...this.#means, window.sumMs / window.appends - turnsOfAppend * window.lateMs].slice(-windows);
    this.#window = { sumMs: 0, appends: 0, lateMs: 0 };
    this.#windowSince = now;
  }

  /** A timer of this process was late by `ms`. */
  late(ms: number): void {
    this.#window.lateMs = Math.max(this.#window.lateMs, ms);
  }

  /** 0 until enough appends have ended. */
  typicalMs(now: Instant): number {
    return this.#isStale(now) ? 0 : Math.max(0, this.#means.toSorted((a, b) => b - a)[Math.floor(windows / 2)] ?? 0);
  }

  /** The same, but known one window earlier, for decisions that cost little if they are wrong. */
  estimatedMs(now: Instant): number {
    if (this.#means.length !== Math.floor(windows / 2) || this.#isStale(now)) return this.typicalMs(now);
    return Math.max(0, Math.min(...this.#means));
  }

  /** Must be called with each tick, also between appends. */
  ticked(lateMs: number, now: Instant): void {
    if (lateMs > busyLateMs) this.#busyAt = now;
  }

  /** Whether a write gains by overlapping the syncs of its replicas. */
  isBottleneck(now: Instant): boolean {
    if (this.#appendsSinceFast < fastForAppends || this.#wasBusy(busyForMs, now)) return false;
    return this.#fastAt === undefined || msBetween(this.#fastAt, now) >= fastForMs;
  }

  #wasBusy(withinMs: number, now: Instant): boolean {
    return this.#busyAt !== undefined && msBetween(this.#busyAt, now) < withinMs;
  }

  #isStale(now: Instant): boolean {
    return msBetween(this.#appendedAt ?? now, now) > staleMs;
  }
}

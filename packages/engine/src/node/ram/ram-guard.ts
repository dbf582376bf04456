/** Keeps a node within its RAM: takes the readings, and does what the budget decides. */
import type { ClusterDriver } from '@engram/cluster/internal/node';
import { EngramError, every, nowMs, type Clock, type Log } from '@engram/kernel';
import type { RamKeeper, RecallIndexes } from '@engram/memory';
import {
  RamBudget,
  ramShares,
  shareOf,
  tightestOf,
  type RamLevel,
  type RamLimitKind,
  type RamReading,
  type RamStep,
} from '../../core/ram/ram-budget.js';
import type { Warnings } from '../engine/warnings.js';

/** The RAM of a process. */
export interface RamHost {
  /** The least limit at the start, apart from that of the heap. */
  readonly limitBytes: number;
  /**
   * Every limit, and what counts against it now.
   *
   * @param indexes For a simulated machine, which has nothing else to measure.
   */
  read(indexes: Pick<RecallIndexes, 'ramBytes'>): readonly RamReading[];
  /** Frees what is no longer used, so that the next reading does not count it. */
  collectGarbage(): void;
  /** The same, and returns the free pages of the heap to the system. The process stands still for longer. */
  shrink?(): Promise<void>;
}

/** How a node stands with its RAM. */
export interface RamStatus {
  readonly level: RamLevel;
  readonly readings: readonly RamReading[];
  /** Number of spaces that cannot be recalled, because their index does not fit. */
  readonly unindexed: number;
}

/** For what grows without the store: requests, patterns and models. The store reports its own growth. */
const checkEveryMs = 1_000;
const checkEveryMsWhenShort = 100;

/** Shrinking takes time for all that remains, so it is only for a node that had much data, and has little now. */
const shrinksFromDataBytes = 16 * 2 ** 20;
const shrinksAtDataBytes = 4 * 2 ** 20;
/** A node rests once it was idle for this share of the time between its checks, so many times in a row. */
const rest = { idleShare: 0.95, checks: 3 } as const;

const limitNames: Readonly<Record<RamLimitKind, string>> = {
  configured: 'its configuration',
  cgroup: 'its cgroup',
  physical: 'the machine',
  data_rlimit: 'its data rlimit',
  address_rlimit: 'its address space rlimit',
  heap: 'the heap of V8 (--max-old-space-size)',
};

export class RamGuard implements RamKeeper {
  readonly #host: RamHost;
  readonly #clock: Clock;
  readonly #log: Log | undefined;
  readonly #budget = new RamBudget();
  #indexes: RecallIndexes | undefined;
  #readings: readonly RamReading[] = [];
  #isRebuilding = false;
  #dataBytesMost = 0;
  /** Set while a shrink waits for a rest. */
  #owedShrink: { readonly idleMs: number; readonly atMs: number; readonly idleChecks: number } | undefined;
  #timer: { readonly everyMs: number; readonly stop: () => void } | undefined;

  constructor(host: RamHost, clock: Clock, log: Log | undefined) {
    this.#host = host;
    this.#clock = clock;
    this.#log = log;
  }

  get limitBytes(): number {
    return this.#host.limitBytes;
  }

  get isFull(): boolean {
    return this.#budget.level === 'full';
  }

  status(): RamStatus {
    return { level: this.#budget.level, readings: this.#readings, unindexed: this.#indexes?.missing ?? 0 };
  }

  /** What is wrong, unless the level is `ok`. */
  get shortage(): string | undefined {
    const { level, unindexed } = this.status();
    if (level === 'ok') return undefined;
    if (unindexed > 0) {
      const spaces = unindexed === 1 ? '1 space' : `${unindexed} spaces`;
      const where = level === 'full' ? '' : ' there';
      return `RAM is too small for the recall index of ${spaces}: without it, ${this.#usage()}; stores are refused${where}`;
    }
    if (level === 'full') return `RAM is full: ${this.#usage()}; stores are refused`;
    if (shareOf(tightestOf(this.#readings)) >= ramShares.full)
      return `RAM is running low: ${this.#usage()}; stores only reuse the room of forgotten memories`;
    return `RAM is running low: ${this.#usage()}; stores are refused at ${percent(ramShares.full)}`;
  }

  refusal(): EngramError {
    return new EngramError('capacity_exhausted', `${this.shortage}.`, {
      hint: 'Forget memories and run `engram purge`, give the node more RAM, or add nodes. Reads, forgetting and export still work.',
      details: { limit: tightestOf(this.#readings).limitBytes, resource: 'ram' },
    });
  }

  grown(indexes: RecallIndexes): void {
    this.#indexes = indexes;
    this.#check(indexes);
  }

  /** Begins the periodic checks once the store is open, and makes a shortage known. */
  start(warnings: Warnings, cluster: Pick<ClusterDriver, 'lacksRoomWhile'> | undefined): void {
    warnings.add('ram', () => this.shortage);
    // The text is gossiped whenever it changes, so it has no figures.
    cluster?.lacksRoomWhile(() => (this.#budget.level === 'ok' ? undefined : `its RAM is ${this.#budget.level}`));
    this.#check(this.#indexes!);
    this.#schedule(this.#indexes!);
  }

  /**
   * Must be called after a purge. V8 would keep the garbage of forgotten memories until the heap grows again. A shrink cannot be
   * divided into turns, so it waits for a rest, unless RAM is short. A busy node collects that garbage anyway, and reuses its pages.
   */
  async purged(): Promise<void> {
    const { dataBytes } = this.#indexes!;
    if (this.#dataBytesMost < shrinksFromDataBytes || dataBytes > shrinksAtDataBytes) return;
    this.#dataBytesMost = dataBytes;
    if (this.#budget.level === 'ok' && this.#clock.idleMs) this.#oweShrink(0);
    else await this.#host.shrink?.();
  }

  close(): void {
    this.#timer?.stop();
  }

  #schedule(indexes: RecallIndexes): void {
    const everyMs = this.#budget.level === 'ok' ? checkEveryMs : checkEveryMsWhenShort;
    if (everyMs === this.#timer?.everyMs) return;
    this.#timer?.stop();
    const stop = every(this.#clock, everyMs, () => {
      const step = this.#check(indexes);
      if (step.kind === 'rebuild' && !this.#isRebuilding) void this.#rebuild(indexes, step.bytes);
      this.#shrinkAtRest(indexes);
      this.#schedule(indexes);
    });
    this.#timer = { everyMs, stop };
  }

  #oweShrink(idleChecks: number): void {
    this.#owedShrink = { idleMs: this.#clock.idleMs!(), atMs: nowMs(this.#clock), idleChecks };
  }

  #shrinkAtRest({ dataBytes }: RecallIndexes): void {
    const owed = this.#owedShrink;
    this.#owedShrink = undefined;
    if (owed === undefined || dataBytes > shrinksAtDataBytes) return;
    const wasIdle = this.#clock.idleMs!() - owed.idleMs >= rest.idleShare * (nowMs(this.#clock) - owed.atMs);
    const idleChecks = wasIdle ? owed.idleChecks + 1 : 0;
    if (idleChecks < rest.checks) this.#oweShrink(idleChecks);
    else void this.#host.shrink?.();
  }

  #check(indexes: RecallIndexes): RamStep {
    const before = this.#budget.level;
    let step = this.#observe(indexes);
    if (step.kind === 'collect') {
      this.#host.collectGarbage();
      step = this.#observe(indexes);
    }
    if (step.kind === 'drop') this.#drop(indexes, step.bytes);
    const { level } = this.#budget;
    if (level === before) return step;
    if (level === 'ok') this.#log?.info({}, 'the node has enough RAM again');
    else this.#log?.warn({ readings: this.#readings }, this.shortage!);
    return step;
  }

  #observe(indexes: RecallIndexes): RamStep {
    const readings = (this.#readings = this.#host.read(indexes));
    const { dataBytes, missing: unindexed } = indexes;
    this.#dataBytesMost = Math.max(this.#dataBytesMost, dataBytes);
    return this.#budget.observe({ readings, dataBytes, unindexed, nowMs: nowMs(this.#clock) });
  }

  #drop(indexes: RecallIndexes, wantedBytes: number): void {
    const bytes = indexes.drop(wantedBytes);
    if (bytes === 0) return;
    this.#budget.dropped(bytes, nowMs(this.#clock));
    this.#host.collectGarbage();
    this.#log?.warn(
      { bytes, spaces: indexes.missing },
      `dropped recall indexes, because ${this.#usage()}; their spaces can be read, exported and forgotten, but not recalled`,
    );
  }

  async #rebuild(indexes: RecallIndexes, roomBytes: number): Promise<void> {
    this.#isRebuilding = true;
    try {
      const spaces = await indexes.rebuild(roomBytes, (bytes) => this.#budget.rebuilding(bytes));
      if (spaces > 0) this.#log?.info({ spaces, missing: indexes.missing }, 'rebuilt recall indexes');
    } catch (error) {
      this.#budget.dropped(0, nowMs(this.#clock));
      this.#log?.warn({ err: error }, 'a recall index could not be rebuilt; retrying');
    } finally {
      this.#isRebuilding = false;
    }
  }

  #usage(): string {
    const reading = tightestOf(this.#readings);
    const limit = `${Math.round(reading.limitBytes / 2 ** 20)} MiB`;
    return `the node uses ${percent(shareOf(reading))} of the ${limit} that ${limitNames[reading.kind]} allows`;
  }
}

const percent = (share: number): string => `${Math.round(100 * share)} %`;

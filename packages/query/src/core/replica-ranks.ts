import { msBetween, type Instant } from '@engram/kernel';

/** A new response time has at least one part in this many of the moving average. */
const samplesMax = 10;
/** Added to each average, so that fractions of a millisecond decide nothing. */
const noiseMs = 1;
/** The first replica of a shard keeps its requests until its cost is this many times that of another. */
const preferenceForFirst = 1.5;
/** A machine that is more than this many times slower than the fastest gets a higher cost. */
const slownessMax = 2;
/** A replica gets a probe once it has been passed over by this many searches, and for this long. */
const probeAfter = { searches: 100, ms: 1_000 };
/** Bounds what requests without a response add to an average, so that a replica recovers from a long outage. */
const penaltyMsMax = 1_000;
/** Shards that are chosen for each query may have any number of names. */
const machinesMax = 10_000;

interface Load {
  open: number;
  /** Undefined until a request has ended. */
  averageMs: number | undefined;
  samples: number;
  /** The searches that have chosen another machine since this one was last asked. */
  passedOver: { count: number; readonly since: Instant; lastAt: Instant } | undefined;
}

/**
 * Adaptive replica selection, shared by all searches. The cost of a machine is its average response time, multiplied by its open
 * requests plus one. The cost of a much slower machine grows with the cube of its time: a busy machine serves its requests in
 * parallel, and still responds sooner than an idle one that is ten times slower.
 */
export class ReplicaRanks {
  readonly #loads = new Map<string, Load>();

  /** The index of the machine with the lowest cost. One that has not been measured counts as fast as the fastest. */
  best(machines: readonly string[]): number {
    const loads = machines.map((machine) => this.#of(machine));
    const measured = loads.flatMap(({ averageMs }) => averageMs ?? []);
    const fastestMs = measured.length === 0 ? 0 : Math.min(...measured);
    const costs = loads.map(({ open, averageMs = fastestMs }) => {
      const slowness = (averageMs + noiseMs) / (fastestMs + noiseMs);
      const excess = Math.max(1, slowness / slownessMax);
      return slowness * excess ** 2 * (open + 1);
    });
    costs[0]! /= preferenceForFirst;
    return costs.indexOf(Math.min(...costs));
  }

  /** The index of the fastest machine that has been measured, if the one at `index` is much slower. */
  muchFasterThan(machines: readonly string[], index: number): number | undefined {
    const { averageMs } = this.#of(machines[index]!);
    if (averageMs === undefined) return undefined;
    const averages = machines.map((machine) => this.#of(machine).averageMs ?? Infinity);
    const fastestMs = Math.min(...averages);
    return averageMs + noiseMs > slownessMax * (fastestMs + noiseMs) ? averages.indexOf(fastestMs) : undefined;
  }

  /**
   * The index of a machine that should be asked in place of the one at `best`, because what is known of it is out of date.
   * Without such probes, a machine that has recovered would never be chosen again.
   */
  takeProbe(machines: readonly string[], best: number, now: Instant): number | undefined {
    for (const [index, machine] of machines.entries()) {
      if (index === best) continue;
      const load = this.#of(machine);
      load.passedOver ??= { count: 0, since: now, lastAt: now };
      const { passedOver } = load;
      // All shards of one search choose at the same instant.
      if (passedOver.lastAt !== now) passedOver.count += 1;
      passedOver.lastAt = now;
      const isDue = passedOver.count >= probeAfter.searches && msBetween(passedOver.since, now) >= probeAfter.ms;
      if (!isDue || load.open > 0) continue;
      load.samples = Math.min(load.samples, 1);
      return index;
    }
    return undefined;
  }

  /** A request was sent. One call of `ended` must follow. */
  asked(machine: string): void {
    const load = this.#of(machine);
    load.open += 1;
    load.passedOver = undefined;
  }

  /**
   * A request has ended after `ms` milliseconds.
   *
   * @param outcome `unanswered` if another replica was faster or the time was up, and `abandoned` if the caller gave up.
   */
  ended(machine: string, outcome: 'answered' | 'unanswered' | 'failed' | 'abandoned', ms: number): void {
    const load = this.#of(machine);
    load.open = Math.max(0, load.open - 1);
    if (outcome === 'abandoned') return;
    const { averageMs = ms } = load;
    // An unanswered request would have needed about one more response time. A failure, however fast, needs a whole new request.
    const penaltyMs = { answered: 0, unanswered: averageMs, failed: 2 * (averageMs + noiseMs) }[outcome];
    const sampleMs = ms + Math.min(penaltyMs, Math.max(averageMs, penaltyMsMax));
    load.samples = Math.min(load.samples + 1, samplesMax);
    load.averageMs = averageMs + (sampleMs - averageMs) / load.samples;
  }

  #of(machine: string): Load {
    const known = this.#loads.get(machine);
    if (known) return known;
    if (this.#loads.size === machinesMax) this.#loads.clear();
    const load: Load = { open: 0, averageMs: undefined, samples: 0, passedOver: undefined };
    this.#loads.set(machine, load);
    return load;
  }
}

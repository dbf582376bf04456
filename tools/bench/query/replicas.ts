/**
 * The choice of replicas in virtual time, against machines with queues: `npm run bench -- query-replicas`. Each case runs with
 * three healthy machines, and with one that becomes ten times slower, at 70 % of the capacity that then remains.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock, msBetween, plusMs, Random } from '@engram/kernel';
import { createSearch, type Replica } from '@engram/query';

const SERVICE_MS = 10;
const SLOWDOWN = 10;
const LOAD = 0.7;
const SLOW_FROM_MS = 2_000;
/** Measured from `SLOW_FROM_MS` on, so they include those that meet the slowdown first. */
const SEARCHES = 10_000;
const DEADLINE_MS = 1_000;
const seed = process.argv[2] ?? '1';

interface Case {
  /** How many requests a machine serves at once. */
  readonly workers: number;
  readonly shards: number;
  readonly times: 'exponential' | 'nearly constant';
}

/** Knows when its next call is due, so that promises can settle before time moves on. */
class SteppedClock extends ManualClock {
  readonly #due: number[] = [];

  override schedule(at: ReturnType<ManualClock['now']>, run: () => void): () => void {
    this.#due.splice(this.#due.findLastIndex((other) => other > at) + 1, 0, at);
    return super.schedule(at, run);
  }

  async runToEnd(): Promise<void> {
    for (let at = this.#due.pop(); at !== undefined; at = this.#due.pop()) {
      this.advance(Math.max(0, at - this.now()) / 1_000);
      await nextTurn();
    }
  }
}

/** A machine skips a cancelled request in its queue, but finishes one that it has begun. */
function machine(clock: ManualClock, workers: number, serviceMs: () => number): Replica<string, never> {
  const queue: { readonly signal: AbortSignal; readonly respond: (hits: never[]) => void }[] = [];
  let busy = 0;
  function serve(): void {
    while (busy < workers && queue.length > 0) {
      const { signal, respond } = queue.shift()!;
      if (signal.aborted) continue;
      busy += 1;
      clock.schedule(plusMs(clock.now(), serviceMs()), () => {
        busy -= 1;
        respond([]);
        serve();
      });
    }
  }
  return (_query, { signal }) =>
    new Promise((respond) => {
      queue.push({ signal, respond });
      serve();
    });
}

/** @param health That of the first machine. `absent` is the baseline of a client that knows in advance which one to avoid. */
async function measure({ workers, shards, times }: Case, health: 'healthy' | 'slow' | 'absent') {
  const clock = new SteppedClock();
  const start = clock.now();
  const random = Random.fromSeed(seed);
  const exponential = (meanMs: number): number => -meanMs * Math.log(1 - random.float());
  const isMeasuring = (): boolean => msBetween(start, clock.now()) >= SLOW_FROM_MS;
  const usualMs = (): number =>
    times === 'exponential' ? exponential(SERVICE_MS) : 0.8 * SERVICE_MS + exponential(0.2 * SERVICE_MS);
  const replicas = [
    machine(clock, workers, () => usualMs() * (health === 'slow' && isMeasuring() ? SLOWDOWN : 1)),
    machine(clock, workers, usualMs),
    machine(clock, workers, usualMs),
  ].slice(health === 'absent' ? 1 : 0);
  const shardOf = (shard: number) => {
    const places = replicas.map((_, step) => (shard + step) % replicas.length);
    return { machines: places.map(String), replicas: places.map((place) => replicas[place]!) };
  };
  const search = createSearch<string, never>({
    shards: Object.fromEntries(Array.from({ length: shards }, (_, shard) => [`s${shard}`, shardOf(shard)])),
    order: () => 0,
    key: String,
    clock,
  });

  const remainingPerMs = ((2 + 1 / SLOWDOWN) * workers) / SERVICE_MS / shards;
  const latencies: number[] = [];
  let begun = 0;
  let late = 0;
  async function arrive(): Promise<void> {
    const beganAt = clock.now();
    const isMeasured = isMeasuring();
    if (isMeasured) begun += 1;
    if (begun < SEARCHES) clock.schedule(plusMs(beganAt, exponential(1 / (LOAD * remainingPerMs))), arrive);
    const isLate = await search('', { limit: 10, deadlineMs: DEADLINE_MS, partial: 'refuse' }).then(
      () => false,
      () => true,
    );
    if (!isMeasured) return;
    latencies.push(msBetween(beganAt, clock.now()));
    if (isLate) late += 1;
  }
  clock.soon(arrive);
  await clock.runToEnd();
  latencies.sort((a, b) => a - b);
  return { p99: latencies[Math.floor(0.99 * latencies.length)]!, latePercent: (100 * late) / latencies.length };
}

const cases: readonly Case[] = [
  { workers: 4, shards: 1, times: 'exponential' },
  { workers: 4, shards: 1, times: 'nearly constant' },
  { workers: 16, shards: 1, times: 'exponential' },
  { workers: 16, shards: 6, times: 'exponential' },
  { workers: 4, shards: 6, times: 'exponential' },
  { workers: 1, shards: 1, times: 'exponential' },
];
const rows = [];
for (const each of cases) {
  const healthy = await measure(each, 'healthy');
  const degraded = await measure(each, 'slow');
  const without = await measure(each, 'absent');
  rows.push({
    ...each,
    'healthy p99, ms': Math.round(healthy.p99),
    'one slow, p99': Math.round(degraded.p99),
    'slow ÷ healthy': Number((degraded.p99 / healthy.p99).toFixed(2)),
    'without it, p99': Math.round(without.p99),
    'late, %': degraded.latePercent,
  });
}
console.log(`${SEARCHES} searches for each figure, with a mean service time of ${SERVICE_MS} ms.`);
console.table(rows);

import { createHistogram, performance, type EventLoopUtilization, type RecordableHistogram } from 'node:perf_hooks';
import { Gauge, type Registry } from 'prom-client';

const sampleMs = 10;
/** Sampling continues by itself while the event loop works for at least this share of the time. */
const busyFrom = 0.25;

const statistics: Readonly<Record<string, (lags: RecordableHistogram) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (lags) => lags.percentile(50),
  p90: (lags) => lags.percentile(90),
  p99: (lags) => lags.percentile(99),
};

/**
 * Measures how late a timer fires, but only while the node has work. The sampler of prom-client wakes the process a
 * hundred times a second, which costs an idle node more than a third of its CPU time.
 */
export class EventLoopLag {
  /** In microseconds. */
  readonly #lags = createHistogram();
  readonly #gauges: readonly (readonly [Gauge, (lags: RecordableHistogram) => number])[];
  /** Sampling can outlast its node, and must not move to fake timers that a later test installs. */
  readonly #setTimeout = setTimeout;
  #isSampling = false;

  /** Replaces the gauges that `collectDefaultMetrics` has registered. */
  constructor(registry: Registry) {
    this.#gauges = Object.entries(statistics).map(([statistic, read]) => {
      const name = `nodejs_eventloop_lag_${statistic}_seconds`;
      const help = `Delay of the event loop since the last scrape: ${statistic}.`;
      registry.removeSingleMetric(name);
      return [new Gauge({ name, help, registers: [registry] }), read];
    });
  }

  /** Takes one sample, and more for as long as the event loop is busy. */
  sample(): void {
    if (this.#isSampling) return;
    this.#isSampling = true;
    const [dueMs, before] = [performance.now() + sampleMs, performance.eventLoopUtilization()];
    this.#setTimeout(() => this.#record(dueMs, before), sampleMs).unref();
  }

  /** Sets the gauges from the samples since the last call. Without samples they are zero. */
  publish(): void {
    for (const [gauge, read] of this.#gauges) gauge.set(this.#lags.count === 0 ? 0 : read(this.#lags) / 1e6);
    this.#lags.reset();
    this.sample();
  }

  #record(dueMs: number, before: EventLoopUtilization): void {
    this.#lags.record(Math.max(1, Math.round((performance.now() - dueMs) * 1_000)));
    this.#isSampling = false;
    if (performance.eventLoopUtilization(before).utilization >= busyFrom) this.sample();
  }
}

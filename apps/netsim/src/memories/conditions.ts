import type { Nemesis } from '@engram/cluster/internal/simulation';
import { endOf, type ClusterFault } from '../clusters/fault.js';
import type { Condition, Job } from '../model/overlaps.js';
import type { Span } from '../model/space-model.js';
import type { MemoryCluster } from './cluster.js';

const everyMs = 100;

/** Notes when faults and background jobs of a simulated cluster were under way. */
export class ConditionWatch {
  /** From the first time to the last at which a primary was provisional. */
  takeovers: Span | undefined;
  readonly #cluster: MemoryCluster;
  readonly #nemesis: Nemesis;
  readonly #laterMs: number;
  readonly #jobs: { readonly name: Job; readonly fromMs: number; untilMs: number }[] = [];
  readonly #latest = new Map<Job, { untilMs: number }>();

  /** @param laterMs When the world of the cluster began, on the clock of the clients. */
  constructor(cluster: MemoryCluster, nemesis: Nemesis, laterMs = 0) {
    this.#cluster = cluster;
    this.#nemesis = nemesis;
    this.#laterMs = laterMs;
  }

  start(): void {
    const cluster = this.#cluster;
    cluster.world.onTrace(({ details }) => {
      if (details[0] === 'memories have expired') this.#saw('expiry');
      // Most hand-overs end before the next look.
      if (String(details[0]).startsWith('found log entries that the current primary')) this.#saw('hand-over');
    });
    const primaries = (): string | undefined => cluster.map?.table.map(({ primary }) => primary).join();
    let before = primaries();
    const look = (): void => {
      if (cluster.isFailingOver || primaries() !== before) this.#saw('failover');
      before = primaries();
      if (cluster.isProvisional)
        this.takeovers = {
          fromMs: this.takeovers?.fromMs ?? cluster.nowMs - everyMs,
          untilMs: cluster.nowMs + everyMs,
        };
      if (cluster.isHandingOver) this.#saw('hand-over');
      if (cluster.map?.table.some(({ moving }) => moving) === true) this.#saw('move');
      cluster.world.at(cluster.nowMs + everyMs, look);
    };
    look();
  }

  conditions(): readonly Condition[] {
    const faults = this.#nemesis.caused.flatMap((fault, index, all): Condition[] => {
      const untilMs = endsAtMs(fault, all.slice(index + 1)) ?? this.#cluster.nowMs;
      if (fault.kind === 'restart' && fault.storage === 'lost')
        return [{ name: 'lost-disk', fromMs: fault.atMs, untilMs: fault.atMs + refillMs }];
      const name = fault.of ?? (fault.kind === 'jump-wall-clock' ? fault.kind : undefined);
      return name === undefined ? [] : [{ name, fromMs: fault.atMs, untilMs }];
    });
    return [...faults, ...this.#jobs].map(({ name, fromMs, untilMs }) => ({
      name,
      fromMs: fromMs + this.#laterMs,
      untilMs: untilMs + this.#laterMs,
    }));
  }

  #saw(name: Job): void {
    const { nowMs } = this.#cluster;
    const latest = this.#latest.get(name);
    if (latest && latest.untilMs >= nowMs - everyMs) latest.untilMs = nowMs;
    else this.#latest.set(name, this.#jobs[this.#jobs.push({ name, fromMs: nowMs - everyMs, untilMs: nowMs }) - 1]!);
  }
}

/** The least time in which an empty disk gets its replicas again. */
const refillMs = 1_000;

function endsAtMs(fault: ClusterFault, later: readonly ClusterFault[]): number | undefined {
  if ('forMs' in fault) return endOf(fault);
  if (!('node' in fault)) return later.find(({ kind }) => kind === 'heal')?.atMs;
  const ends = fault.kind === 'kill' || fault.kind === 'stop' ? 'restart' : fault.kind;
  const end = later.find((other) => other.kind === ends && 'node' in other && other.node === fault.node);
  // The last jump of a clock sets it right.
  return end?.atMs ?? (fault.kind === 'jump-wall-clock' ? fault.atMs : undefined);
}

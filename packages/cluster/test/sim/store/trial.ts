/** What the events and the workloads of one run share. */
import { EngramError, type Random } from '@engram/kernel';
import type { Client } from '../../../src/open/client/client.js';
import { Nemesis } from '../../../src/testing/nemesis.js';
import { History } from '../../porcupine/history.js';
import { Deployment, Instance } from './deployment.js';
import type { Plan } from './plan.js';
import type { Handle, StoreMachine, StoreWorld } from './world.js';

/** Calls that each process of `openCluster` makes throughout the events. */
export interface Workload {
  /** Runs at each start of a process. */
  start(cluster: Client, process: Instance): void;
  /** Runs once the cluster has healed and all calls have ended. It throws or calls `violate`, and leaves no key behind. */
  check(): Promise<void>;
}

export class Trial<World extends StoreWorld = StoreWorld> {
  readonly plan: Plan;
  readonly cluster: World;
  readonly random: Random;
  readonly history: History;
  readonly nemesis: Nemesis;
  readonly violations: string[] = [];
  readonly facts: Record<string, number> = {};
  /** By what was timed, the longest time in milliseconds. */
  readonly longestMs: Record<string, number> = {};
  /** The machines of `startClusterNode` that a deploy has taken away. */
  readonly retired = new Set<StoreMachine>();
  /** Starts the workloads on a new machine of `startClusterNode`. */
  onAdded: (machine: StoreMachine) => void = () => undefined;
  /** Workloads make calls only while it is `open`. */
  phase: 'silent' | 'open' | 'over' = 'silent';
  /** Multiplies the pauses between calls, so that a long event stays cheap. */
  slowdown = 1;
  /** These processes make no writes. */
  readers: readonly StoreMachine[] = [];
  /** How often the operator has given up acknowledged writes. No check spans such a moment. */
  losses = 0;

  constructor(plan: Plan, cluster: World) {
    this.plan = plan;
    this.cluster = cluster;
    this.random = cluster.world.random('store');
    this.history = new History(this.random, () => cluster.nowMs, 2);
    this.history.readsUnderLease = plan.api === 'openCluster';
    this.nemesis = new Nemesis(
      cluster.world,
      () => this.processes,
      () => undefined,
    );
  }

  get nodes(): World['nodes'] {
    return this.cluster.nodes.filter((machine) => !this.retired.has(machine));
  }

  /** The nodes, and then the clients. */
  get processes(): World['nodes'] {
    const { cluster } = this;
    return cluster instanceof Deployment ? [...cluster.nodes, ...cluster.clients] : this.nodes;
  }

  has(kind: Plan['events'][number]['kind']): boolean {
    return this.plan.events.some((event) => event.kind === kind);
  }

  violate(text: string): void {
    this.violations.push(text);
  }

  count(fact: string, times = 1): void {
    this.facts[fact] = (this.facts[fact] ?? 0) + times;
  }

  noteTime(what: string, ms: number): void {
    this.longestMs[what] = Math.max(ms, this.longestMs[what] ?? 0);
  }

  giveUpWrites(): void {
    this.losses++;
    this.history.giveUp(() => true);
  }

  /** Lets time pass until a process has done the work, which may be hundreds of calls in a row. */
  on<Result>(machine: StoreMachine, work: (handle: Handle) => Promise<Result>): Promise<Result> {
    return this.cluster.settle(machine.within(work), 60_000 + 1_000 * this.plan.roundTripMs);
  }

  /** Deletes all keys of a store. */
  clear(name: string): Promise<void> {
    return this.on(this.processes[0]!, async (handle) => {
      for await (const [key] of handle.store(name).scan()) await handle.store(name).delete(key);
    });
  }

  /** A call under faults may fail, but only in a way that invites another. */
  checkError(error: Error, machine: StoreMachine): void {
    const isAllowed = ({ retryable, code, message }: EngramError): boolean =>
      retryable ||
      (code === 'log_failed' && this.has('ailing disk')) ||
      (message.includes('is finalized') && this.has('upgrade')) ||
      // That story stops a node on purpose, and checks that its writes survive.
      (message.includes('that the other replicas have lost') && this.has('lost end of a log')) ||
      (machine instanceof Instance && (machine.mayRefuse || machine.onRefusedDisk !== undefined));
    if (!(error instanceof EngramError && isAllowed(error)))
      this.violate(`error: ${machine.id} at ${Math.round(this.cluster.nowMs)}: ${error.stack}`);
  }

  /** Draws a pause between two calls. The load of a cluster does not grow with the number of its processes. */
  pauseMs(mostAmongThree: number): number {
    return this.random.below(Math.ceil((mostAmongThree * this.slowdown * this.processes.length) / 3) || 1);
  }

  /** Repeats a step that writes, until the process or the events end. */
  async repeat(process: Instance, pauseMs: number, step: () => Promise<unknown>): Promise<void> {
    const { host } = process.cluster;
    while (this.phase !== 'over' && !process.isStopping) {
      if (this.phase === 'open' && !this.readers.includes(process))
        await step().catch((error: Error) => this.checkError(error, process));
      await host.sleep(1 + this.pauseMs(pauseMs));
    }
  }

  async awaitReady(machines: readonly StoreMachine[] = this.processes): Promise<void> {
    if (!(await this.cluster.run(90_000, () => machines.every(({ isReady }) => isReady))))
      throw new Error(`not ready: ${this.describe()}`);
  }

  describe(): string {
    const inWords = ({ id, node, isAlive, isReady }: StoreMachine): string => {
      const { version, voters } = node?.driver.recovery.storedVote()?.state ?? {};
      const { id: name, failure, waitsFor } = node ?? {};
      const state = { name, isReady, failure, waitsFor, version, voters: voters?.map((voter) => voter.id).join() };
      return `${id} ${isAlive ? JSON.stringify(state) : 'is down'}`;
    };
    return this.processes.map(inWords).join('; ');
  }
}

import { format } from 'node:util';
import { Nemesis, Simulation, type ClusterFault } from '@engram/cluster/internal/simulation';
import { shorten } from '@engram/kernel';
import { runWorld, type RealTimeGuard } from '@engram/kernel/internal/run-world';
import { SimFailure } from '@engram/kernel/sim';
import { ExpectedErrors } from './expected-errors.js';
import { guardService } from './guard.js';
import type { ResolvedOptions } from './options.js';
import { ServiceMachine, type Surroundings } from './service-machine.js';
import type { ServiceTest } from './service-test.js';

export interface ServicePlan extends Pick<ResolvedOptions, 'names' | 'durationMs' | 'settleMs'> {
  readonly seed: number;
  /** Its times count from the moment at which all processes have started. */
  readonly schedule: readonly ClusterFault[];
}

export interface Failure {
  /** `process`: an error that nobody handled. `host`: a use of the real machine. */
  readonly source: 'start' | 'workload' | 'close' | 'invariant' | 'process' | 'host';
  readonly error: unknown;
  readonly atMs: number;
}

export interface Request {
  readonly node: string;
  readonly atMs: number;
  outcome: 'acknowledged' | 'failed' | 'unknown';
}

const requestEveryMs = 100;
const checkEveryMs = 5_000;
const notesMax = 2_000;
/** Node reports an unhandled rejection at the next turn, so this bounds the error of its time. */
const msPerTurn = 100;
/** The buffer has room for all that swim's flow control lets through. */
const link = { loss: 0.001, streamBufferBytesMax: 64 * 2 ** 20 };

/** One run: the processes start, serve the workload under faults, recover, and are checked. */
export class ServiceRun<Service = unknown> extends Simulation implements Surroundings<Service> {
  readonly plan: ServicePlan;
  readonly test: ServiceTest<Service>;
  readonly nemesis: Nemesis;
  readonly expected = new ExpectedErrors();
  readonly requests: Request[] = [];
  /** The last lines of the processes. */
  readonly notes: { readonly atMs: number; readonly text: string }[] = [];
  failure: Failure | undefined;
  /** The error of the latest failed request. */
  refusal: Error | undefined;
  readonly #machines: readonly ServiceMachine<Service>[];
  #hasPassed = false;

  constructor(test: ServiceTest<Service>, plan: ServicePlan) {
    super(plan.seed, 0, link);
    this.plan = plan;
    this.test = test;
    this.#machines = plan.names.map((_, at) => new ServiceMachine(this, at + 1).switchOn());
    this.nemesis = new Nemesis(
      this.world,
      () => this.#machines,
      () => undefined,
    );
    this.nemesis.supervise();
  }

  /** @param keepsConsole Whether the console's lines become notes. To format them is slow. */
  async play(keepsConsole: boolean): Promise<this> {
    let guard: RealTimeGuard | undefined;
    const extendGuard = (given: RealTimeGuard): void =>
      guardService((guard = given), (args) => keepsConsole && this.note(format(...args)));
    const until = (): boolean => this.#hasPassed || this.failure !== undefined;
    void this.#direct();
    try {
      const { events } = await runWorld(this.world, { until }, { msPerTurn, extendGuard });
      if (!until()) this.fail('process', new Error(`the run was not over after ${events} events`));
    } catch (error) {
      if (!(error instanceof SimFailure)) throw error;
      this.fail('process', error.cause);
    }
    // Whatever else went wrong may be a consequence.
    if (guard?.used) this.failure = { source: 'host', error: guard.used, atMs: this.nowMs };
    return this;
  }

  peers(): readonly string[] {
    return this.#machines.map(({ swimAddress }) => swimAddress);
  }

  note(text: string): void {
    const note = { atMs: this.nowMs, text: `${this.world.activeNode ?? 'test'}: ${shorten(text, 500)}` };
    if (this.notes.push(note) > notesMax) this.notes.shift();
  }

  fail(source: Failure['source'], error: unknown): void {
    this.failure ??= { source, error, atMs: this.nowMs };
  }

  async #direct(): Promise<void> {
    if (!(await this.#allStarted())) return;
    this.nemesis.schedule(this.plan.schedule, this.nowMs);
    await this.#serve();
    this.nemesis.repair();
    await this.sleep(checkEveryMs);
    if (await this.#allStarted()) await this.#check();
  }

  async #allStarted(): Promise<boolean> {
    const { settleMs } = this.plan;
    const down = () => this.#machines.find(({ running }) => !running);
    for (const endMs = this.nowMs + settleMs; down() && this.nowMs < endMs; ) await this.sleep(100);
    const late = down();
    if (!late) return true;
    const why = late.startError?.message ?? 'start must return once the process runs, so it must not await lead';
    this.fail(
      'start',
      new Error(`${late.id} has not started within ${settleMs} ms: ${why}`, { cause: late.startError }),
    );
    return false;
  }

  async #serve(): Promise<void> {
    const random = this.world.random('workload');
    for (const endMs = this.nowMs + this.plan.durationMs; this.nowMs < endMs; ) {
      await this.sleep(random.below(2 * requestEveryMs));
      // The draws do not depend on the faults, so a run with fewer faults has the same requests.
      const machine = random.pick(this.#machines);
      if (!machine.running || !this.test.workload) continue;
      const request: Request = { node: machine.id, atMs: this.nowMs, outcome: 'unknown' };
      this.requests.push(request);
      machine.request((error) => {
        request.outcome = error ? 'failed' : 'acknowledged';
        if (!error) return;
        this.refusal = error;
        this.note(`a request failed: ${error.message}`);
      });
    }
  }

  async #check(): Promise<void> {
    const { settleMs } = this.plan;
    let latest: unknown = new Error(`the invariant has not returned within ${settleMs} ms`);
    this.world.at(this.nowMs + settleMs, () => this.fail('invariant', latest));
    while (!this.#hasPassed) {
      try {
        const services = this.#machines.map(({ running }) => running!.service);
        if ((await this.test.invariant(services)) === false) throw new Error('the invariant returned false');
        this.#hasPassed = true;
      } catch (error) {
        latest = error;
        await this.sleep(checkEveryMs);
      }
    }
  }
}

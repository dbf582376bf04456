import { stripVTControlCharacters } from 'node:util';
import {
  changeInWords,
  Nemesis,
  Orchestrator,
  Simulation,
  type ClusterFault,
  type OrchestratorPlan,
  type SimulatedMachine,
} from '@engram/cluster/internal/simulation';
import { shorten } from '@engram/kernel/internal/core';
import { runWorld, type RealTimeGuard } from '@engram/kernel/internal/run-world';
import { SimFailure } from '@engram/kernel/sim';
import { seconds } from '../checkers/checker.js';
import { Ambient } from './ambient/ambient.js';
import { captureOutput, type Stream } from './capture-output.js';
import { forbidThreadPool, importAdvice } from './guard.js';
import type { ResolvedOptions } from './options.js';
import { Printout } from './printout.js';
import { ServiceMachine, type OpenCall, type Surroundings } from './service-machine.js';
import type { ServiceTest } from './service-test.js';

export interface ServicePlan extends Pick<ResolvedOptions, 'names' | 'durationMs' | 'settleMs' | 'delayMs'> {
  readonly seed: number;
  /** Its times count from the moment at which all processes have started. */
  readonly schedule: readonly ClusterFault[];
  readonly pods: OrchestratorPlan | undefined;
}

export interface Failure {
  /** `process`: an error that nobody handled. `host`: a use of the real machine. `hang`: a call that does not end. */
  readonly source: 'start' | 'workload' | 'hang' | 'close' | 'invariant' | 'process' | 'host' | 'orchestrator';
  readonly error: unknown;
  readonly atMs: number;
}

export interface Request extends OpenCall {
  outcome: 'acknowledged' | 'failed' | 'unknown';
}

/** What a run records on request, because it is slow. */
export interface Keeps {
  /** The log lines of the processes, as notes and in the printout. */
  readonly output?: boolean;
  readonly journal?: boolean;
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
  readonly ambient = new Ambient(this.world);
  readonly requests: Request[] = [];
  /** The last lines of the processes. */
  readonly notes: { readonly atMs: number; readonly text: string }[] = [];
  readonly printout = new Printout();
  /** What the orchestrator has begun. */
  readonly changes: { readonly atMs: number; readonly text: string }[] = [];
  failure: Failure | undefined;
  /** The error of the latest failed request. */
  refusal: Error | undefined;
  readonly #machines: ServiceMachine<Service>[];
  #orchestrator: Orchestrator<ServiceMachine<Service>> | undefined;
  #isChanging = false;
  #hasPassed = false;

  constructor(test: ServiceTest<Service>, plan: ServicePlan) {
    super(plan.seed, 0, plan.delayMs === undefined ? link : { ...link, delay: plan.delayMs });
    this.plan = plan;
    this.test = test;
    this.#machines = plan.names.map((_, at) => new ServiceMachine(this, at + 1).switchOn());
    this.nemesis = new Nemesis(
      this.world,
      () => (this.#orchestrator ? [] : this.#machines),
      () => undefined,
    );
    this.nemesis.supervise();
  }

  async play({ output = false, journal = false }: Keeps): Promise<this> {
    const { ambient } = this;
    ambient.journal.isKept = journal;
    let guard: RealTimeGuard | undefined;
    const setUpGuard = (given: RealTimeGuard): void => {
      guard = given;
      forbidThreadPool(guard);
      captureOutput(
        guard,
        () => ambient.owner !== undefined,
        (stream, text) => output && this.#keepOutput(stream, text()),
      );
      Ambient.begin(ambient, guard);
    };
    const until = (): boolean => this.#hasPassed || this.failure !== undefined;
    void this.#direct();
    try {
      const { events } = await runWorld(this.world, { until }, { msPerTurn, setUpGuard });
      if (!until()) this.fail('process', new Error(`the run was not over after ${events} events`));
    } catch (error) {
      if (!(error instanceof SimFailure)) throw error;
      this.fail('process', error.cause);
    } finally {
      ambient.end(guard?.used !== undefined || this.failure?.source === 'start' || this.failure?.source === 'hang');
    }
    // Whatever else went wrong may be a consequence.
    if (guard?.used) this.failure = { source: 'host', error: guard.used, atMs: this.nowMs };
    return this;
  }

  /** The names of all machines so far. */
  get names(): readonly string[] {
    return this.#machines.map(({ id }) => id);
  }

  get isProbed(): boolean {
    return this.plan.pods !== undefined;
  }

  peers(self: SimulatedMachine): readonly string[] {
    return this.#orchestrator?.peersOf(self) ?? this.#machines.map(({ swimAddress }) => swimAddress);
  }

  listed(self: SimulatedMachine): readonly SimulatedMachine[] {
    const peers = this.peers(self);
    return this.#machines.filter((machine) => machine === self || peers.includes(machine.swimAddress));
  }

  note(text: string): void {
    const note = { atMs: this.nowMs, text: `${this.#writer}: ${shorten(text, 500)}` };
    if (this.notes.push(note) > notesMax) this.notes.shift();
  }

  get #writer(): string {
    return this.ambient.owner?.life.id ?? 'test';
  }

  #keepOutput(stream: Stream, text: string): void {
    this.note(stripVTControlCharacters(text));
    this.printout.add(stream, this.nowMs, this.#writer, text);
  }

  fail(source: Failure['source'], error: unknown): void {
    this.failure ??= { source, error, atMs: this.nowMs };
  }

  async #direct(): Promise<void> {
    if (!(await this.#allStarted())) return;
    if (this.plan.pods) return this.#orchestrate(this.plan.pods);
    this.nemesis.schedule(this.plan.schedule, this.nowMs);
    await this.#serve();
    this.nemesis.repair();
    await this.sleep(checkEveryMs);
    if (await this.#allStarted()) await this.#check();
  }

  async #orchestrate(plan: OrchestratorPlan): Promise<void> {
    this.#orchestrator = new Orchestrator(this, plan, this.#machines, {
      add: () => {
        const machine = new ServiceMachine(this, this.#machines.length + 1);
        this.#machines.push(machine);
        return machine.switchOn();
      },
      probe: ({ isReady }) => isReady,
      onChange: (change) => this.changes.push({ atMs: this.nowMs, text: changeInWords(change) }),
      onEvent: ({ id }, event) => this.note(`pod ${id}: ${event}`),
    });
    this.#isChanging = true;
    const served = this.#serve();
    await this.sleep(this.plan.durationMs / 10);
    await this.#orchestrator.play().catch((error: unknown) => this.fail('orchestrator', error));
    this.#isChanging = false;
    await served;
    await this.sleep(checkEveryMs);
    await this.#check();
  }

  get #serving(): readonly ServiceMachine<Service>[] {
    return this.#orchestrator?.serving ?? this.#machines;
  }

  async #allStarted(): Promise<boolean> {
    const { settleMs } = this.plan;
    const down = () => this.#machines.find(({ isReady }) => !isReady);
    for (const endMs = this.nowMs + settleMs; down() && this.nowMs < endMs;) await this.sleep(100);
    const late = down();
    if (!late) return true;
    const guess = late.running
      ? 'its method ready has not resolved'
      : `start must return once the process runs, so it must not await lead or anything real. ${importAdvice}`;
    const why = late.startError?.message ?? guess;
    this.fail(
      'start',
      new Error(`${late.id} has not started within ${settleMs} ms: ${why}`, { cause: late.startError }),
    );
    return false;
  }

  async #serve(): Promise<void> {
    const random = this.world.random('workload');
    for (const endMs = this.nowMs + this.plan.durationMs; this.nowMs < endMs || this.#isChanging;) {
      await this.sleep(random.below(2 * requestEveryMs));
      if (this.#serving.length === 0) continue;
      // The draws do not depend on the faults, so a run with fewer faults has the same requests.
      const machine = random.pick(this.#serving);
      if (!machine.running || !this.test.workload) continue;
      const request: Request = {
        number: this.requests.length + 1,
        node: machine.id,
        atMs: this.nowMs,
        outcome: 'unknown',
      };
      this.requests.push(request);
      machine.request(request, (error) => {
        request.outcome = error ? 'failed' : 'acknowledged';
        if (!error) return;
        this.refusal = error;
        this.note(`a request failed: ${error.message}`);
      });
    }
  }

  /** An invariant says nothing about the code that a call has not reached. */
  async #allCallsEnded(): Promise<boolean> {
    const { settleMs } = this.plan;
    const open = () => this.#machines.flatMap(({ openCalls }) => openCalls);
    for (const endMs = this.nowMs + settleMs; open().length > 0 && this.nowMs < endMs;) await this.sleep(100);
    const [first, ...others] = open().sort((a, b) => a.number - b.number);
    if (!first) return true;
    const lines = [
      `call ${first.number}, which began in ${first.node} at ${seconds(first.atMs)}, has not ended ${settleMs} ms after the faults${others.length > 0 ? `, like ${others.length} more` : ''}.`,
      'Look for a deadlock, a wait without a timeout, or a wait for something real, such as a thread. If calls take that long, raise settleMs.',
    ];
    this.fail('hang', new Error(lines.join('\n')));
    return false;
  }

  async #check(): Promise<void> {
    if (!(await this.#allCallsEnded())) return;
    const { settleMs } = this.plan;
    let latest: unknown = new Error(`the invariant has not returned within ${settleMs} ms`);
    this.world.at(this.nowMs + settleMs, () => this.fail('invariant', latest));
    const asTest = this.ambient.ofTest();
    while (!this.#hasPassed) {
      try {
        const services = this.#serving.map(({ running }) => running!.service);
        if ((await asTest(async () => this.test.invariant(services))) === false)
          throw new Error('the invariant returned false');
        this.#hasPassed = true;
      } catch (error) {
        latest = error;
        await this.sleep(checkEveryMs);
      }
    }
  }
}

import type { Random } from '@engram/kernel';
import type { SimulatedMachine } from '../simulated-machine.js';
import type { PodStatus } from './controllers.js';
import type { OrchestratorPlan } from './plan.js';

/** `fails`: a bad release ends by itself. `gone`: the pod no longer exists, nor does its disk unless disks are kept. */
export type PodEvent = 'starts' | 'ready' | 'unready' | 'SIGTERM' | 'SIGKILL' | 'exits' | 'crashes' | 'fails' | 'gone';

export interface PodPorts<Machine> {
  readonly plan: OrchestratorPlan;
  readonly random: Random;
  /** Starts the first process of a pod. */
  launch(ordinal: number): Machine;
  probe(machine: Machine): boolean;
  /** How long the processes of a bad release live. Undefined for a good one. */
  lifeMsOf(revision: number): number | undefined;
  report(machine: Machine, event: PodEvent): void;
}

/** Kubernetes' default for a probe. */
const failureThreshold = 3;
/** Kubernetes waits minutes before it replaces the pods of a lost machine, unless somebody deletes them. */
const evictionMsMax = 15_000;

/** Kubernetes restarts a process at once the first time, and then waits for this long, and twice as long each time. */
const backOffMs = 10_000;

/** A pod as its kubelet runs it: start, readiness probe, restarts, SIGTERM and SIGKILL. */
export class Pod<Machine extends SimulatedMachine> implements PodStatus {
  readonly ordinal: number;
  readonly revision: number;
  readonly rank: number;
  machine: Machine | undefined;
  isReady = false;
  isTerminating = false;
  phase: 'waiting' | 'running' | 'stopping' | 'lost' | 'gone' = 'waiting';
  readonly #ports: PodPorts<Machine>;
  /** By phase, the time of the start, the next probe, SIGKILL or the eviction. */
  #dueAtMs = 0;
  #failedProbes = 0;
  #failures = 0;

  /** @param running The machine of a pod that is ready already. */
  constructor(ports: PodPorts<Machine>, ordinal: number, revision: number, nowMs: number, running?: Machine) {
    this.#ports = ports;
    this.ordinal = ordinal;
    this.revision = revision;
    this.rank = ports.random.float();
    this.machine = running;
    this.isReady = running !== undefined;
    if (running) this.phase = 'running';
    else this.#awaitStart(nowMs);
  }

  get hasStarted(): boolean {
    return this.machine !== undefined;
  }

  get #lifeMs(): number | undefined {
    return this.#ports.lifeMsOf(this.revision);
  }

  advance(nowMs: number): void {
    const hasProcess = this.phase === 'running' || this.phase === 'stopping';
    if (hasProcess && !this.machine!.isAlive) return this.#ended('exits', nowMs);
    if (nowMs < this.#dueAtMs) return;
    if (this.phase === 'waiting') this.#start(nowMs);
    else if (this.phase === 'running' && this.#lifeMs !== undefined) this.#ended('fails', nowMs);
    else if (this.phase === 'running') this.#probe(nowMs);
    else if (this.phase === 'stopping') this.#ended('SIGKILL', nowMs);
    else if (this.phase === 'lost') this.#vanish();
  }

  delete(nowMs: number): void {
    this.isTerminating = true;
    this.isReady = false;
    if (this.phase === 'waiting') this.#vanish();
    else this.stop(nowMs);
  }

  /** The process starts again unless the pod is deleted. */
  stop(nowMs: number): void {
    if (this.phase !== 'running') return;
    // It has not got as far as its handler.
    if (this.#lifeMs !== undefined) return this.#ended('fails', nowMs);
    this.phase = 'stopping';
    this.isReady = false;
    this.#dueAtMs = nowMs + this.#ports.plan.graceMs;
    this.#report('SIGTERM');
    this.machine!.stop();
  }

  crash(of: 'process' | 'machine', nowMs: number): void {
    if (of === 'process') return this.#ended('crashes', nowMs);
    // No kubelet reports it, so the controller takes the pod for ready until the eviction.
    this.phase = 'lost';
    this.#dueAtMs = nowMs + this.#ports.random.below(evictionMsMax);
    this.#report('crashes');
    this.machine!.kill('power');
    this.#report('gone');
  }

  #awaitStart(nowMs: number): void {
    this.phase = 'waiting';
    this.#dueAtMs = nowMs + this.#ports.random.below(this.#ports.plan.startMsMax);
  }

  #start(nowMs: number): void {
    if (this.machine) this.machine.restart();
    else this.machine = this.#ports.launch(this.ordinal);
    // In a young world, a new machine would boot a moment later, which looks like an exit.
    if (!this.machine.isAlive) this.machine.restart();
    this.phase = 'running';
    this.#dueAtMs = nowMs + (this.#lifeMs ?? this.#ports.random.below(this.#ports.plan.probeEveryMs));
    this.#report('starts');
  }

  #probe(nowMs: number): void {
    this.#dueAtMs = nowMs + this.#ports.plan.probeEveryMs;
    const passes = this.#ports.probe(this.machine!);
    this.#failedProbes = passes ? 0 : this.#failedProbes + 1;
    if (passes === this.isReady || (!passes && this.#failedProbes < failureThreshold)) return;
    this.isReady = passes;
    this.#report(passes ? 'ready' : 'unready');
  }

  #ended(how: PodEvent, nowMs: number): void {
    this.#report(how);
    this.machine!.kill();
    this.isReady = false;
    if (this.isTerminating) this.#vanish();
    else this.#awaitStart(nowMs + (how === 'fails' ? backOffMs * Math.floor(2 ** (this.#failures++ - 1)) : 0));
  }

  #vanish(): void {
    if (this.phase !== 'lost') this.#report('gone');
    this.phase = 'gone';
  }

  #report(event: PodEvent): void {
    if (this.machine) this.#ports.report(this.machine, event);
  }
}

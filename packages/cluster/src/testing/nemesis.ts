import { rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { applyFaults, type SimWorld } from '@engram/kernel/sim';
import type { ClusterFault } from './fault-schedule.js';
import type { FileDamage } from './file-damage.js';
import { cannotStart, type SimulatedMachine } from './simulated-machine.js';

/** A supervisor gives a node this long to stop, and kills it then. */
const stopMs = 12_000;

/** Causes the faults of a schedule. */
export class Nemesis {
  /** The faults that had an effect, each with the time at which it happened. */
  readonly caused: ClusterFault[] = [];
  readonly #world: SimWorld;
  readonly #machines: () => readonly SimulatedMachine[];
  readonly #join: () => void;
  /** Since when nodes are killed or asked to stop. Only these can be started again. */
  readonly #downSinceMs = new Map<string, number>();
  readonly #usualSyncMs = new Map<string, number>();

  constructor(world: SimWorld, machines: () => readonly SimulatedMachine[], join: () => void) {
    this.#world = world;
    this.#machines = machines;
    this.#join = join;
  }

  get hasLostDisk(): boolean {
    return this.caused.some(
      (fault) => fault.kind === 'older-disk' || (fault.kind === 'restart' && fault.storage === 'lost'),
    );
  }

  /** Performs each fault at its time, or that much later. */
  schedule(faults: readonly ClusterFault[], laterMs = 0): void {
    for (const fault of faults) this.#world.at(fault.atMs + laterMs, () => this.#cause(fault));
  }

  /** From now on, starts a node again that could not start, for example on a full disk. */
  supervise(): void {
    this.#world.onTrace(({ node, what }) => {
      if (what !== cannotStart) return;
      const machine = this.#machine(node);
      this.#after(500, () => machine?.isAlive === false && !this.#downSinceMs.has(node) && machine.restart());
    });
  }

  /** Heals the network, and starts every node that is down. Faults of disks and firewalls end by themselves. */
  repair(): void {
    const atMs = this.#world.nowMs;
    this.#world.network.heal();
    for (const node of [...this.#downSinceMs.keys()]) this.#cause({ atMs, kind: 'restart', node });
  }

  #cause(fault: ClusterFault): void {
    if (fault.kind === 'join') this.#join();
    else if (!('node' in fault) || fault.kind === 'drift') applyFaults(this.#world, [fault]);
    else {
      const machine = this.#machine(fault.node);
      if (machine === undefined || !this.#admit(fault, machine)) return;
      this.#hit(machine, fault);
    }
    this.caused.push({ ...fault, atMs: this.#world.nowMs });
  }

  /** Whether the fault makes sense now. A node that is still stopping can be killed, and its restart waits. */
  #admit(fault: ClusterFault, { id, isAlive }: SimulatedMachine): boolean {
    const sinceMs = this.#downSinceMs.get(id);
    if (sinceMs === undefined) return fault.kind !== 'restart';
    if (fault.kind !== 'restart') return fault.kind === 'kill' && isAlive;
    if (!isAlive || this.#world.nowMs >= sinceMs + stopMs) return true;
    this.#after(100, () => this.#cause(fault));
    return false;
  }

  #hit(machine: SimulatedMachine, fault: ClusterFault): void {
    const { id } = machine;
    if (fault.kind === 'kill' || fault.kind === 'stop') this.#downSinceMs.set(id, this.#world.nowMs);
    switch (fault.kind) {
      case 'kill':
        return machine.kill(fault.how);
      case 'stop':
        return machine.stop();
      case 'restart':
        this.#downSinceMs.delete(id);
        if (fault.damage) return this.#restartDamaged(machine, fault.damage);
        return machine.restart(fault.storage === 'lost' ? 'empty' : 'kept');
      case 'pause':
        return machine.pause(fault.forMs);
      case 'jump-wall-clock':
        return machine.skew(fault.byMs);
      case 'slow-disk': {
        const usualMs = this.#usualSyncMs.get(id) ?? machine.diskSyncMs;
        this.#usualSyncMs.set(id, usualMs);
        machine.diskSyncMs = fault.syncMs;
        return this.#after(fault.forMs, () => (machine.diskSyncMs = usualMs));
      }
      case 'older-disk': {
        const restore = machine.copyDisk();
        return this.#after(fault.forMs, () => {
          restore();
          if (!this.#downSinceMs.has(id)) machine.restart();
        });
      }
      case 'firewall':
        setFirewall(this.#world, rulesOf({ ...fault.condition, node: id }));
        return this.#after(fault.forMs, () => setFirewall(this.#world, []));
      case 'hung-disk':
        return machine.hangDisk(fault.forMs);
      case 'full-disk':
        machine.diskIsFull = true;
        return this.#after(fault.forMs, () => (machine.diskIsFull = false));
    }
  }

  #restartDamaged(machine: SimulatedMachine, damage: FileDamage): void {
    machine.damageFile(damage);
    machine.onRefusedDisk = () =>
      this.#after(300, () => {
        if (!machine.onRefusedDisk || this.#downSinceMs.has(machine.id)) return;
        machine.onRefusedDisk = undefined;
        machine.restart('empty');
      });
    machine.restart();
  }

  #machine(id: string): SimulatedMachine | undefined {
    return this.#machines().find((machine) => machine.id === id);
  }

  #after(ms: number, run: () => unknown): void {
    this.#world.at(this.#world.nowMs + ms, run);
  }
}

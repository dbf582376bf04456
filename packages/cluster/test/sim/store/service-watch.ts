/**
 * Checks two rules while a condition lasts. Calls through a majority succeed again in time, and a process whose calls fail stops
 * saying in time that it is ready.
 */
import type { SpaceId } from '@engram/kernel';
import { partitionOf } from '@engram/placement/internal/core';
import { Instance } from './deployment.js';
import type { Trial } from './trial.js';
import type { Handle, StoreMachine } from './world.js';

/** Both rules allow this long after a change. A slow disk takes longer to tell from a busy one. */
const limitsMs = { usual: 15_000, slowDisk: 30_000 };
/** How long the calls go on after that. */
const checkedMs = 5_000;
/** A call that takes longer counts as failed. */
const callMs = 2_000;
const pauseMs = 1_000;
/** A lock of `startClusterNode` costs two changes of the map. */
const lockChance = 0.25;

export class ServiceWatch {
  readonly #trial: Trial;
  readonly #what: string;
  readonly #isInMajority: (machine: StoreMachine) => boolean;
  /** One key of each partition. */
  readonly #keys: readonly string[];
  /** The processes whose round of calls is open. */
  readonly #rounds = new Set<StoreMachine>();
  readonly #violated = new Set<string>();
  readonly #limitMs: number;
  #sinceMs: number;

  constructor(trial: Trial, what: string, isInMajority: (machine: StoreMachine) => boolean) {
    const { partitions } = trial.plan;
    this.#trial = trial;
    this.#what = what;
    this.#limitMs = what === 'slow disk' ? limitsMs.slowDisk : limitsMs.usual;
    this.#isInMajority = isInMajority;
    this.#keys = Array.from({ length: partitions }, (_, partition) => keyOf(partition, partitions));
    this.#sinceMs = trial.cluster.nowMs;
  }

  /** Lets time pass, and has every process make calls meanwhile. The time limits count from now. */
  async watch(): Promise<void> {
    const { cluster } = this.#trial;
    this.#sinceMs = cluster.nowMs;
    while (cluster.nowMs < this.#sinceMs + this.#limitMs + checkedMs) {
      for (const machine of this.#trial.processes) if (!this.#rounds.has(machine)) void this.#round(machine);
      await cluster.run(pauseMs);
    }
    if (!(await cluster.run(3 * callMs, () => this.#rounds.size === 0)))
      this.#trial.violate(`hang: ${this.#what}: calls of ${[...this.#rounds].map(({ id }) => id)} do not end`);
  }

  async #round(machine: StoreMachine): Promise<void> {
    const { cluster } = this.#trial;
    // The calls of a process that is down, or is about to give up its start, would never settle.
    const runs = machine instanceof Instance ? machine.isAlive : machine.node !== undefined;
    if (!runs)
      return void (this.#isInMajority(machine) && this.#judge('calls fail', cluster.nowMs, `${machine.id} is down`));
    this.#rounds.add(machine);
    const claim = await machine.within((handle) => claimOf(handle, machine)).catch(() => undefined);
    const claimedAtMs = cluster.nowMs;
    try {
      await machine.within((handle) => this.#call(handle, machine));
      const isShy = this.#isInMajority(machine) && machine.node?.metrics().isReady === false;
      if (isShy) this.#judge('not ready', claimedAtMs, `${machine.id} serves calls, and denies it`);
    } catch (error) {
      const { message } = error as Error;
      if (this.#isInMajority(machine)) this.#judge('calls fail', cluster.nowMs, `${machine.id}: ${message}`);
      if (claim) this.#judge('status is wrong', claimedAtMs, `${machine.id} says ${claim}: ${message}`);
    }
    this.#rounds.delete(machine);
  }

  #call(handle: Handle, { id }: StoreMachine): Promise<unknown> {
    const options = { timeoutMs: callMs };
    const writes = this.#keys.map((key) => handle.store('story').set(key, id, options));
    const locks = this.#trial.random.chance(lockChance) ? [handle.lock(`watch ${id}`, () => undefined, options)] : [];
    return Promise.all([...writes, ...locks]);
  }

  #judge(rule: string, atMs: number, details: string): void {
    const afterMs = Math.round(atMs - this.#sinceMs);
    this.#trial.noteTime(`${rule}, ${this.#what}`, afterMs);
    if (afterMs <= this.#limitMs || this.#violated.has(rule)) return;
    this.#violated.add(rule);
    this.#trial.violate(`${rule}: ${this.#what}, after ${afterMs} ms, at ${Math.round(atMs)}: ${details}`);
  }
}

/** The status by which a process says that it serves, if there is one. */
async function claimOf(handle: Handle, machine: StoreMachine): Promise<string | undefined> {
  if ('health' in handle && (await handle.health()).hasMajority) return 'hasMajority';
  return machine.node?.metrics().isReady ? 'isReady' : undefined;
}

function keyOf(partition: number, partitions: number): string {
  let number = 0;
  while (partitionOf(`watch ${number}` as SpaceId, partitions) !== partition) number++;
  return `watch ${number}`;
}

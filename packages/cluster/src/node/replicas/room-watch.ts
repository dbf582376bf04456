/** Finds out whether this node has room for more data. It writes nothing, so it works on a full disk. */
import { msBetween, type Clock, type Instant } from '@engram/kernel';
import { beatMs, nextStep } from '@engram/kernel/internal/core';
import type { LogState } from '@engram/replication/core';
import type { LackOfRoom } from '../../core/cluster-messages.js';
import type { StorageRoom } from './replicated-state.js';

/** The checks come with a beat, so they do not wake the process. */
const checkEveryMs = 2 * beatMs;
/** A reason may contain figures that change all the time, and every announcement is gossiped to all nodes. */
const rewordAfterMs = 30_000;
const reasonLengthMax = 120;

export const diskIsFull = 'its disk is full';
export const lacksDescriptors = 'it has no file descriptor left';
export const logHasFailed = 'its log has failed';
const replicationHasStopped = 'its replication has stopped';
/** Such a node takes no new data, but can still write what frees room. */
export const diskIsLow = 'its disk is nearly full';

interface RoomWatchPorts {
  readonly clock: Clock;
  /** The states of the write-ahead log and of the log with the votes and promises. */
  logs(): readonly (LogState | undefined)[];
  /** Whether the write-ahead log is `full` because it cannot open a file. */
  isOutOfDescriptors?(): boolean;
  /** Whether replication has stopped for good while the process runs. */
  hasFailed(): boolean;
  /** Why the store cannot commit. */
  storeProblem(): string | undefined;
  level(): StorageRoom['level'];
  /** Whether the other nodes can take new data without this one. */
  canBeSpared(): boolean;
  onChanged(lack: LackOfRoom | undefined): void;
}

/** Watches the logs, the store and the reasons of its owner, and reports when room runs out or returns. */
export class RoomWatch {
  readonly #ports: RoomWatchPorts;
  readonly #reasons: (() => string | undefined)[] = [];
  #lack: LackOfRoom | undefined;
  #changedAt: Instant;
  #cancel: (() => void) | undefined;

  constructor(ports: RoomWatchPorts) {
    this.#ports = ports;
    this.#changedAt = ports.clock.now();
    this.#schedule();
  }

  get lack(): LackOfRoom | undefined {
    return this.#lack;
  }

  add(reason: () => string | undefined): void {
    this.#reasons.push(reason);
    this.check();
  }

  /** Checks at once, as after a write that has failed. */
  check(): void {
    if (this.#cancel === undefined) return;
    const [before, lack, now] = [this.#lack, this.#read(), this.#ports.clock.now()];
    // Other nodes act on these reasons, so they are announced at once.
    const isOfDisk = [lack?.reason, before?.reason].some((reason) => reason === diskIsFull || reason === diskIsLow);
    const isReworded =
      lack?.reason !== before?.reason && (isOfDisk || msBetween(this.#changedAt, now) >= rewordAfterMs);
    if (lack?.cannotWrite === before?.cannotWrite && !isReworded) return;
    this.#lack = lack;
    this.#changedAt = now;
    this.#ports.onChanged(lack);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #read(): LackOfRoom | undefined {
    const logs = this.#ports.logs();
    if (logs.includes('failed')) return { reason: logHasFailed, cannotWrite: true };
    if (this.#ports.hasFailed()) return { reason: replicationHasStopped, cannotWrite: true };
    if (this.#ports.isOutOfDescriptors?.()) return { reason: lacksDescriptors, cannotWrite: true };
    const level = this.#ports.level();
    const disk = logs.includes('full') || level === 'exhausted' ? diskIsFull : this.#ports.storeProblem();
    if (disk !== undefined) return { reason: printable(disk), cannotWrite: true };
    // It hands its partitions over if that lets stores go on. Otherwise it keeps them, and takes the writes that free room.
    if (level === 'low') return { reason: diskIsLow, cannotWrite: this.#ports.canBeSpared() };
    const reason = this.#reasons.map((ask) => ask()).find((text) => text !== undefined);
    return reason === undefined ? undefined : { reason: printable(reason), cannotWrite: false };
  }

  #schedule(): void {
    const { clock } = this.#ports;
    this.#cancel = clock.schedule(nextStep(clock.now(), checkEveryMs), () => {
      this.#schedule();
      this.check();
    });
  }
}

/** Other nodes drop a reason that is not short, printable ASCII. */
function printable(reason: string): string {
  return reason.replace(/[^\x20-\x7e]/g, ' ').slice(0, reasonLengthMax) || 'it has no room';
}

import { diskIsFull, diskIsLow, lacksDescriptors, type PlacementView } from '@engram/cluster/internal/node';
import { EngramError } from '@engram/kernel';
import type { MemoryStore } from '@engram/memory';
import type { LogStatus, WriteAheadLog } from '@engram/replication';
import type { DiskGuard } from '../disk/disk-guard.js';
import type { EngineHealth } from './engine-types.js';
import { healthOf } from './health.js';
import { damageOf, writesHeld } from './refusals.js';

/** Whether a node takes writes, and why not. A block passes; a failure lasts until a restart. */
export class WriteAdmission {
  readonly #log: WriteAheadLog;
  readonly #store: MemoryStore;
  readonly #disk: Pick<DiskGuard, 'fullReason'>;
  #failure: string | undefined;
  #blocked: () => string | undefined = () => undefined;

  constructor(log: WriteAheadLog, store: MemoryStore, disk: Pick<DiskGuard, 'fullReason'>) {
    this.#disk = disk;
    this.#log = log;
    this.#store = store;
  }

  get blockedReason(): string | undefined {
    return this.#blocked();
  }

  blockWhile(reason: () => string | undefined): void {
    this.#blocked = reason;
  }

  fail(reason: string): void {
    this.#failure = reason;
  }

  /** Throws the reason for which no write is taken now. */
  check(): void {
    const held = this.#blocked();
    if (held !== undefined) throw writesHeld(held);
    if (this.#failure) {
      throw new EngramError('log_failed', `This node takes no more writes: ${this.#failure}.`, {
        hint: 'Restart the node; reads are still served.',
      });
    }
    if (this.#store.backlog().saturated) {
      throw new EngramError('overloaded', 'The store is too far behind the log.', {
        hint: 'Try again in a moment.',
      });
    }
  }

  health(): EngineHealth {
    const store = this.#store;
    return healthOf(
      this.#log.status(),
      store.status(),
      this.#failure,
      this.#blocked(),
      damageOf(store),
      store.indexes.fullReason,
      this.#disk.fullReason,
    );
  }

  /** Why this node takes no stores for now or for good, as clauses about it. */
  obstacles(): { readonly disk: PlacementView['lackOfRoom']; readonly ram: string | undefined } {
    const ram = this.#store.indexes.fullReason === undefined ? undefined : 'its RAM is full';
    const { state: log, isOutOfDescriptors } = this.#log.status();
    const store = this.#store.status().state;
    if (this.#failure !== undefined || log === 'failed' || store === 'failed')
      return { ram, disk: { reason: 'its log or store has failed', cannotWrite: true } };
    if (isOutOfDescriptors) return { ram, disk: { reason: lacksDescriptors, cannotWrite: true } };
    if (log === 'full' || store === 'stalled') return { ram, disk: { reason: diskIsFull, cannotWrite: true } };
    return { ram, disk: this.#disk.fullReason === undefined ? undefined : { reason: diskIsLow, cannotWrite: false } };
  }

  /** For operators, a log that takes no stores is full, although it has room for forgets. */
  logStatus(): LogStatus {
    const [status, reason] = [this.#log.status(), this.#disk.fullReason];
    return reason === undefined || status.state !== 'accepting' ? status : { ...status, state: 'full', reason };
  }
}

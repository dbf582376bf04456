import { EngramError, type NodeId } from '@engram/kernel';
import { positionOf, seqOf } from '../../core/log/ledger.js';
import type { ReplicaReport } from '../../core/log/replica-set.js';
import { needsAll } from './appender.js';
import { commitRecord } from './control-records.js';
import type { Cursors } from './cursors.js';
import { isAttached } from './quorum-contact.js';
import type { ReadBarrier } from './read-barrier.js';
import type { ReaderHolds } from './reader-holds.js';
import type { ReplicaParts } from './replica-parts.js';

const gateWaitMs = 1_000;
/** Longer than a primary takes to give up a silent follower. */
const followerWaitMs = 2_500;
const pauseMs = 250;

/**
 * Drops old entries. A record in the log says how far all replicas may go, and each goes there as soon as nothing of its own
 * needs the entries. A full disk can take no record, so it is freed first, and its replica asks the others how far they are.
 *
 * While a replica is in `LegacyMode`, there are no such records. A trim then affects only the replica that calls it.
 */
export class Trims {
  readonly #parts: ReplicaParts;
  readonly #barrier: ReadBarrier;
  readonly #cursors: Cursors;
  readonly #holds: ReaderHolds;
  /** A trim that is in no record which this replica has. */
  #unrecorded = 0;
  /** The oldest position when files were last deleted. */
  #freedAt: number;
  #hasWarned = false;

  constructor(parts: ReplicaParts, barrier: ReadBarrier, cursors: Cursors, holds: ReaderHolds) {
    this.#parts = parts;
    this.#barrier = barrier;
    this.#cursors = cursors;
    this.#holds = holds;
    this.#freedAt = parts.storage.firstPosition;
  }

  /** The position up to which this replica has dropped its entries, or is going to. */
  get target(): number {
    const { storage } = this.#parts;
    return Math.max(storage.ledger.trimmed, this.#unrecorded, storage.firstPosition - 1);
  }

  /** How far another replica may trim by itself. It may not have heard of the latest replicated cursors. */
  get trimmable(): number {
    const { ledger, replica, committed } = this.#parts.storage;
    const coming = [...ledger.cursorsUpTo(replica.durable).values()].map(({ position }) => position);
    return ledger.trimmable(Math.min(positionOf(committed), ...coming), Infinity);
  }

  /** Resolves to the oldest position that is left here. */
  async trim(position: number): Promise<number> {
    const { settings, storage, driver } = this.#parts;
    if (settings.replicas.ids.length === 1) await this.#drop(position);
    else if (driver.legacy.isOn) await this.#trimHere(position, await this.#askAll(), [settings.id]);
    else await this.#trimAsAllAllow(position);
    return storage.firstPosition;
  }

  /** Carries out the trims of other replicas, and those that had to wait. */
  async run(): Promise<void> {
    const { storage, driver, links } = this.#parts;
    const { changes } = driver;
    const isDue = (): boolean => this.target >= this.#freedAt;
    const isStuck = (): boolean => driver.gate.isOpen && storage.isFull;
    const isShared = (): boolean => driver.legacy.replicas.length === 0;
    while (await changes.until(() => (isDue() || isStuck()) && isShared())) {
      if (isStuck())
        for (const { trimmed = 0 } of await links.askEach({ kind: 'report' }))
          this.#unrecorded = Math.max(this.#unrecorded, trimmed);
      if (changes.ended) return;
      if (!isShared()) continue;
      // The readers of this replica may be slower than the one that has trimmed.
      const position = this.#droppable(Math.min(this.target, this.#holds.passedBy('readers'), this.#servedPosition()));
      // After a failure, `#freedAt` stays behind, so the next round tries again.
      if (Math.max(position, storage.firstPosition - 1) >= this.#freedAt)
        await this.#drop(position).catch(() => undefined);
      await changes.sleep(pauseMs);
    }
  }

  async #trimAsAllAllow(position: number): Promise<void> {
    const { gate, changes } = this.#parts.driver;
    await changes.until(() => gate.isSettled, gateWaitMs);
    if (!gate.isOpen) return this.#trimHere(position, await this.#askAll(), []);
    const majority = await this.#barrier.survey('trim');
    if (legacyAmong(majority).length === 0) return this.#trimEverywhere(position, majority);
    // A replica may have left legacy mode since the others have heard from it.
    const reports = await this.#askAll();
    const legacy = legacyAmong([...majority, ...reports]);
    return legacy.length === 0 ? this.#trimEverywhere(position, majority) : this.#trimHere(position, reports, legacy);
  }

  async #trimEverywhere(position: number, reports: readonly ReplicaReport[]): Promise<void> {
    const { storage } = this.#parts;
    if (storage.isFull || reports.some(({ isFull }) => isFull)) return this.#makeRoom(position);
    await this.#barrier.reach('trim', reports);
    try {
      await this.#record(position);
    } catch (error) {
      if (error instanceof EngramError && error.code === 'disk_full') return this.#makeRoom(position);
      throw error;
    }
    const passed = Math.min(position, this.target);
    await this.#parts.driver.changes.until(() => this.#servedPosition() >= passed, followerWaitMs);
    await this.#drop(Math.min(passed, this.#servedPosition()));
  }

  async #record(position: number): Promise<void> {
    const { ledger } = this.#parts.storage;
    const passed = ledger.trimmable(Math.min(position, this.#cursors.passedHere()));
    if (passed > ledger.trimmed) await commitRecord(this.#parts, 'trim', { kind: 'trim', position: passed });
  }

  async #makeRoom(position: number): Promise<void> {
    const passed = this.#parts.storage.ledger.trimmable(Math.min(position, this.#cursors.passedHere()));
    this.#unrecorded = Math.max(this.#unrecorded, passed);
    await this.#drop(Math.min(passed, this.#servedPosition()));
    // If the record fails, the replicas that have room get the next one.
    this.#record(position).catch(() => undefined);
  }

  async #askAll(): Promise<ReplicaReport[]> {
    const { driver, links } = this.#parts;
    driver.dispatch({ kind: 'announce' });
    const reports = await links.askEach({ kind: 'report', wantsTrimmable: true });
    if (driver.changes.ended) throw driver.changes.ended;
    return reports;
  }

  /**
   * Drops the entries of this replica that all replicas have.
   * @param legacy The replicas whose mode is the reason. Without any, this replica does not use format 3 yet.
   */
  async #trimHere(position: number, reports: readonly ReplicaReport[], legacy: readonly NodeId[]): Promise<void> {
    const { settings, links } = this.#parts;
    if (!settings.replicas.areAll(reports)) throw needsAll(this.#describeTrim(legacy), links);
    if (legacy.length > 0) this.#warnIfUnexpected(legacy);
    const limits = reports.map(({ committed, trimmable }) => trimmable ?? positionOf(committed));
    await this.#drop(Math.min(position, ...limits));
  }

  #describeTrim(legacy: readonly NodeId[]): string {
    const { legacy: own, gate, core } = this.#parts.driver;
    if (own.isOn) return 'trim';
    if (legacy.length > 0) return `while id and replicas open the log on ${legacy.join(', ')}, trim`;
    if (gate.blockers.length > 0) return 'until all have run release 0.7.0, trim';
    return core ? 'until all have stored format 3, trim' : 'a replica with an empty directory';
  }

  /** The disks of the other replicas fill up if the program expects this trim to reach them. */
  #warnIfUnexpected(legacy: readonly NodeId[]): void {
    const { settings, storage, driver } = this.#parts;
    const wasShared = storage.ledger.trimmed >= Math.max(1, storage.firstPosition - 1);
    if (this.#hasWarned || (driver.legacy.isUndisputed && !wasShared)) return;
    this.#hasWarned = true;
    settings.warn(
      'ENGRAM_LOG_TRIM_IS_LOCAL',
      `trim drops only the entries in ${settings.directory}, because id and replicas open the log on ${legacy.join(', ')}; call trim on every replica, or open all with name and peers`,
    );
  }

  async #drop(position: number): Promise<void> {
    const { storage } = this.#parts;
    const passed = this.#droppable(position);
    const first = Math.max(storage.firstPosition, passed + 1);
    await storage.trim(passed > 0 ? seqOf(passed) : 0);
    this.#freedAt = Math.max(this.#freedAt, first);
  }

  /** The part of a trim that no cursor or snapshot needs. */
  #droppable(position: number): number {
    const { storage } = this.#parts;
    const passed = Math.min(
      position,
      positionOf(storage.committed),
      this.#cursors.passedHere(),
      this.#holds.passedBy('snapshots'),
    );
    return storage.ledger.trimmable(passed);
  }

  /** The position that all followers have which this primary is serving. */
  #servedPosition(): number {
    const followers = [...(this.#parts.storage.replica.reign?.cursors.values() ?? [])];
    return Math.min(...followers.filter(isAttached).map(({ acked }) => positionOf(acked)));
  }
}

/** The replicas in legacy mode. The last report of a replica overrules what the others remember of it. */
function legacyAmong(reports: readonly ReplicaReport[]): NodeId[] {
  const named = new Set(reports.flatMap(({ legacyReplicas = [] }) => legacyReplicas));
  return [...named].sort().filter((id) => {
    const own = reports.findLast((report) => report.id === id);
    return own === undefined || own.legacyReplicas?.includes(id) === true;
  });
}

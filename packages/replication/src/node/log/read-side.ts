import type { Request } from '../../core/log/call-messages.js';
import type { ReplicaReport } from '../../core/log/replica-set.js';
import { Consumers } from './consumers.js';
import { contactProblem, regainContact } from './contact-problem.js';
import { Cursors } from './cursors.js';
import { greetOthers } from './greetings.js';
import { QuorumContact } from './quorum-contact.js';
import { ReadBarrier } from './read-barrier.js';
import { ReaderHolds } from './reader-holds.js';
import { Readers } from './readers.js';
import type { ReplicaParts } from './replica-parts.js';
import { RoomWatch } from './room-watch.js';
import { Snapshots } from './snapshots.js';
import { Trims } from './trims.js';

const savePauseMs = 300;
const unsavedEntriesMax = 100_000;

/** Everything of a replica that serves its readers. */
export class ReadSide {
  readonly readers: Readers;
  readonly cursors: Cursors;
  readonly consumers: Consumers;
  readonly trims: Trims;
  readonly snapshots: Snapshots;
  readonly #parts: ReplicaParts;
  readonly #contact: QuorumContact;
  readonly #roomWatch: RoomWatch;

  constructor(parts: ReplicaParts) {
    const barrier = new ReadBarrier(parts);
    const holds = new ReaderHolds(parts.settings.clock);
    const contact = new QuorumContact(parts, barrier);
    this.#parts = parts;
    this.#contact = contact;
    this.#roomWatch = new RoomWatch(parts);
    this.readers = new Readers(parts, barrier, holds);
    this.cursors = new Cursors(parts, barrier);
    this.consumers = new Consumers({ ...parts, readers: this.readers, cursors: this.cursors, contact });
    this.trims = new Trims(parts, barrier, this.cursors, holds);
    this.snapshots = new Snapshots(parts, barrier, holds);
  }

  get problem(): string | undefined {
    return this.consumers.problem ?? contactProblem(this.#parts, this.#contact);
  }

  /** Runs the background jobs until the driver stops. */
  async run(): Promise<void> {
    const hasReplicas = this.#parts.settings.replicas.ids.length > 1;
    const jobs = [this.consumers.run(), this.#roomWatch.run()];
    if (hasReplicas) jobs.push(this.trims.run(), this.#saveLedger(), regainContact(this.#parts));
    greetOthers(this.#parts);
    await Promise.all(jobs);
  }

  /** What the read side adds to the response to a request. */
  async report(
    request: Request,
  ): Promise<Pick<ReplicaReport, 'trimmed' | 'trimmable' | 'isFull' | 'cursor' | 'roomBytes'>> {
    const wantsRoom = request.kind === 'report' && request.wantsRoom === true;
    const roomBytes = wantsRoom ? await this.#roomWatch.roomBytes() : undefined;
    const { cursors, isFull } = this.#parts.storage;
    const name = request.kind === 'report' ? request.cursor : undefined;
    const cursor = name === undefined ? undefined : cursors.get(name);
    const trimmable = request.kind === 'report' && request.wantsTrimmable === true ? this.trims.trimmable : undefined;
    return { trimmed: this.trims.target, trimmable, isFull, cursor, roomBytes };
  }

  /**
   * Saves the ledger now and then, so that the next start has few records to keep in memory. A replica gives up no entry that its
   * state shows as committed, so saving more often would keep it from rescuing those that the others have lost.
   */
  async #saveLedger(): Promise<void> {
    const { storage, driver } = this.#parts;
    const { changes } = driver;
    let saved = storage.ledger.applied;
    while (await changes.until(() => storage.ledger.applied - saved >= unsavedEntriesMax)) {
      await changes.sleep(savePauseMs);
      if (changes.ended) return;
      saved = storage.ledger.applied;
      // After a failure, the next start only takes more memory.
      await storage.save().catch(() => undefined);
    }
  }
}

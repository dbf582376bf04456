import { after, EngramError, type Clock, type Random } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { AckLevel, CommittedEntry, DurableLog } from '../../src/index.js';
import { applied } from './log-model.js';
import type { ReplicaMachine } from './replica-machine.js';

/** What a trial does beside appending and following. */
export const operations = ['lists', 'read', 'cursors', 'consume', 'trim', 'aborts', 'growth', 'autoPromote'] as const;
export type Operation = (typeof operations)[number];

const expectedCodes = ['unavailable', 'not_primary', 'disk_full', 'overloaded', 'shutting_down'];
const aborted = new Error('the program has aborted the call');

export function expected(error: unknown): undefined {
  if (!(error instanceof EngramError && expectedCodes.includes(error.code))) throw error;
}

/** One process of the program that runs on every replica. It uses all of the log, and tells the models what it sees. */
export class PodProgram {
  readonly log: DurableLog;
  readonly clock: Clock;
  /** The calls that have not ended. */
  calls = 0;
  #isClosing = false;
  #isSavingAudit = false;
  #wasPrimary: boolean;
  readonly #machine: ReplicaMachine;
  readonly #random: Random;

  constructor(machine: ReplicaMachine, log: DurableLog, clock: Clock, random: Random) {
    this.#machine = machine;
    this.log = log;
    this.clock = clock;
    this.#random = random;
    this.#wasPrimary = this.isPrimary;
  }

  async run(): Promise<void> {
    const machine = this.#machine;
    const { model, consumer } = machine.trial;
    const random = this.#random;
    model.check(this.log.cursor('reader') >= machine.disk.cursor, `the cursor of ${machine.id} went back`);
    void this.#followWithCursor();
    void this.#keepStandby();
    if (this.#uses('consume')) void this.#consume();
    while (machine.isWriting && !this.#isClosing) {
      while (machine.isResting) await sleep(this.clock, 500);
      const { role, problem = '' } = this.log.status();
      model.check(machine.wasRestored || !problem.includes('older copy'), `${machine.id} says that ${problem}`);
      if (role === 'primary' || random.chance(0.4))
        for (let left = random.below(3); left >= 0; left--) void this.append(this.#anyLevel(), true);
      if (this.#uses('read') && random.chance(0.1)) this.call('reads', () => this.#readToEnd());
      if (this.#uses('cursors') && random.chance(0.1)) this.call('replicated cursors', () => this.#saveAudit());
      if (this.#uses('cursors') && random.chance(0.03)) this.call('deleted cursors', () => this.#saveAndDelete());
      const mayTrim = this.#uses('trim') && (consumer.finished > 0 || !machine.trial.uses.has('consume'));
      if (mayTrim && random.chance(0.05)) this.call('trims', () => this.#trim());
      await sleep(this.clock, random.below(500));
    }
  }

  /** Counts the fact if the call succeeds. */
  call(fact: string, use: (log: DurableLog) => Promise<unknown>): void {
    this.calls++;
    void use(this.log)
      .then(() => this.#machine.trial.model.count(fact), expected)
      .then(() => this.calls--);
  }

  /**
   * Resolves to the last position, or to undefined if the append fails.
   * @param bytes The length of a single entry.
   */
  async append(ack: AckLevel, mayAbort = false, bytes = 0): Promise<number | undefined> {
    if (this.#isClosing) return undefined;
    const machine = this.#machine;
    const { model } = machine.trial;
    const isList = bytes === 0 && this.#uses('lists') && this.#random.chance(0.15);
    const texts = Array.from({ length: isList ? 1 + this.#random.below(5) : 1 }, () =>
      machine.nextText().padEnd(bytes),
    );
    const append = model.began(this, texts, ack);
    const wasPrimary = this.isPrimary;
    const signal = mayAbort ? this.#abortsAtTimes(0.05, 300) : undefined;
    const options = { ack, ...(signal && { signal }) };
    this.calls++;
    try {
      const positions = isList ? await this.log.append(texts, options) : [await this.log.append(texts[0]!, options)];
      model.acknowledged(append, positions, wasPrimary && this.isPrimary ? machine.id : undefined);
      return positions.at(-1);
    } catch (error) {
      if (error === aborted) {
        model.rejected(append, true, this.isPrimary);
        return undefined;
      }
      const { details, message } = error as EngramError;
      model.rejected(append, details?.['indeterminate'] === true, this.isPrimary);
      expected(error);
      if (ack === 'quorum') machine.failures.push(`${texts}: ${message}`);
      return undefined;
    } finally {
      this.calls--;
    }
  }

  get isPrimary(): boolean {
    return this.log.status().role === 'primary';
  }

  /** Since the last call. A restarted primary has not, even if it has yet to hear of its successor. */
  hasBecomePrimary(): boolean {
    const wasPrimary = this.#wasPrimary;
    this.#wasPrimary = this.isPrimary;
    return this.#wasPrimary && !wasPrimary;
  }

  /** Begins no more calls, and closes the log while the others are in flight. */
  close(): Promise<void> {
    this.#isClosing = true;
    return this.log.close();
  }

  #uses(operation: Operation): boolean {
    return this.#machine.trial.uses.has(operation);
  }

  #abortsAtTimes(chance: number, withinMs: number): AbortSignal | undefined {
    if (!this.#uses('aborts') || !this.#random.chance(chance)) return undefined;
    const controller = new AbortController();
    after(this.clock, this.#random.below(withinMs), () => controller.abort(aborted));
    return controller.signal;
  }

  #anyLevel(): AckLevel {
    const hasPeers = this.log.status().peers.length > 0;
    return this.#random.pick(['quorum', 'quorum', 'quorum', 'local', 'all', hasPeers ? 'replica' : 'local']);
  }

  /** Returns the oldest position, if the error says that the entries after `position` were trimmed. */
  #firstAfter(error: unknown, position: number): number {
    const { id, trial } = this.#machine;
    const first = (error as EngramError).details?.['first'];
    if (typeof first !== 'number') throw error;
    trial.model.check(first > position + 1, `${id} refused to read after ${position}, although it begins at ${first}`);
    trial.model.check(position < trial.model.trimmed, `${id} begins at ${first}, which nobody has trimmed`);
    trial.model.count('readers that came too late');
    return first;
  }

  async #followWithCursor(): Promise<void> {
    const { disk, trial } = this.#machine;
    let last = this.log.cursor('reader');
    while (!this.#isClosing) {
      try {
        for await (const entry of this.log.follow(last + 1)) {
          trial.model.read(last, entry);
          last = entry.position;
          if (this.#random.chance(0.05))
            await this.log.saveCursor('reader', last).then(() => (disk.cursor = last), this.#unlessTrimmed(last));
        }
        return;
      } catch (error) {
        last = this.#firstAfter(error, last) - 1;
      }
    }
  }

  /** A trim of another replica can pass a position before its cursor is saved. */
  #unlessTrimmed(position: number): (error: unknown) => void {
    return (error) => {
      const isTrimmed = position < this.#machine.trial.model.trimmed && position < this.log.status().first - 1;
      if (!isTrimmed) expected(error);
    };
  }

  /** The standby of the README. Its store is on the disk of this machine. */
  async #keepStandby(): Promise<void> {
    const { disk, trial } = this.#machine;
    while (!this.#isClosing) {
      try {
        for await (const entry of this.log.follow(disk.store.position + 1)) {
          trial.model.read(disk.store.position, entry);
          disk.store = { position: entry.position, state: applied(disk.store.state, entry.bytes.toString()) };
        }
        return;
      } catch (error) {
        this.#firstAfter(error, disk.store.position);
      }
      await this.#restore().catch(expected);
      await sleep(this.clock, 200);
    }
  }

  async #restore(): Promise<void> {
    const { disk, trial, id } = this.#machine;
    const { position, bytes } = await this.log.fetchSnapshot();
    let text = '';
    for await (const chunk of bytes) text += chunk.toString();
    trial.model.check(
      text === `${trial.model.stateAt(position)}`,
      `${id} got a wrong snapshot for position ${position}`,
    );
    trial.model.count('snapshots');
    disk.store = { position, state: Number(text) };
  }

  async #consume(): Promise<void> {
    const { id, trial } = this.#machine;
    const handler = async ({ position }: CommittedEntry): Promise<void> => {
      trial.consumer.began(position);
      await trial.troubleHandler?.(this.#machine, position);
      await sleep(this.clock, this.#random.below(10));
      trial.consumer.ended(position);
    };
    while (!this.#isClosing) {
      try {
        await this.log.consume('mailer', handler, { signal: this.#abortsAtTimes(0.5, 4_000) });
        trial.model.check(this.#isClosing, `the consumer of ${id} has ended by itself`);
      } catch (error) {
        if (error !== aborted) throw error;
        trial.model.count('aborted consumers');
      }
    }
  }

  async #readToEnd(): Promise<void> {
    const { id, trial } = this.#machine;
    const { model, audit } = trial;
    const known = model.end;
    const audited = audit.saved;
    const from = Math.max(0, known - this.#random.pick([3, 3, 10, 100]));
    let last = from;
    try {
      for await (const entry of this.log.read(last + 1)) {
        model.read(last, entry);
        last = entry.position;
      }
    } catch (error) {
      if ((error as EngramError).details?.['first'] === undefined) throw error;
      this.#firstAfter(error, last);
      return;
    }
    if (last > from) model.readEndedAt(last);
    model.check(last >= known, `a read at ${id} ended at ${last}, although ${known} was committed before it began`);
    if (audited === undefined || this.#isClosing) return;
    const cursor = this.log.cursor('audit');
    model.check(cursor >= audited, `${id} has read all, and its cursor is ${cursor}, although ${audited} was saved`);
  }

  /** Only the first machine saves this cursor, so that it never has to go back. */
  async #saveAudit(): Promise<void> {
    const { disk, trial } = this.#machine;
    const { audit, model } = trial;
    const { position } = disk.store;
    const mayGoBack = position < Math.max(audit.requested, audit.saved === undefined ? model.trimmed : 0);
    if (this.#machine !== trial.machines[0] || this.#isSavingAudit || mayGoBack) return;
    if (position > this.log.status().committed) return;
    audit.requested = position;
    this.#isSavingAudit = true;
    try {
      await this.log.saveCursor('audit', position, { replicated: true });
      audit.saved = position;
      audit.mayBeTrimmed = Math.min(audit.mayBeTrimmed, model.trimmed);
    } catch (error) {
      // A trim may pass a cursor that does not exist yet.
      if (audit.saved !== undefined || position >= model.trimmed) throw error;
    } finally {
      this.#isSavingAudit = false;
    }
  }

  async #saveAndDelete(): Promise<void> {
    const machine = this.#machine;
    const name = machine.nextText();
    const { committed } = this.log.status();
    try {
      await this.log.saveCursor(name, committed, { replicated: true });
    } catch (error) {
      if (committed >= machine.trial.model.trimmed) throw error;
    }
    await this.log.deleteCursor(name);
    const isGone = this.log.cursor(name) === this.log.cursor('never saved');
    machine.trial.model.check(isGone, `${machine.id} still has the deleted cursor ${name}`);
  }

  /** Trims what the stores of a majority have applied, so that a snapshot survives the loss of the other disks. */
  async #trim(): Promise<void> {
    const { id, trial } = this.#machine;
    const { model, machines, audit } = trial;
    const positions = machines.map(({ disk }) => disk.store.position).sort((one, other) => other - one);
    const safe = Math.min(positions[Math.floor(machines.length / 2)]!, this.log.status().committed);
    const position = this.#random.pick([safe, this.#random.below(safe + 1)]);
    model.trimmed = Math.max(model.trimmed, position);
    const first = await this.log.trim(position);
    const passed = Math.max(audit.requested, audit.mayBeTrimmed);
    const unread = model.positions.find((at) => at > passed) ?? Infinity;
    model.check(first <= unread, `${id} has trimmed up to ${first}, although a replicated cursor is at ${passed}`);
  }
}

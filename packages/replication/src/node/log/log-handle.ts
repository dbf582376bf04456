import { checkOptions, describeValue, EngramError, wrongArgument } from '@engram/kernel';
import { checkSignal, signalOf } from '@engram/kernel/internal/node';
import { CloseStack, unlessAborted } from '@engram/kernel/node';
import type { AckLevel } from '../../core/index.js';
import { decodeEntry } from '../../core/log/entry-forms.js';
import type { PrimaryState } from '../../core/shipping/primary-state.js';
import { Appender, needsAll } from './appender.js';
import { AutoPromotions } from './auto-promotions.js';
import type { CommittedEntry, DurableLog, DurableLogStatus, Waiting } from './durable-log.js';
import { closedError, withOwnHint } from './errors.js';
import { LogStorage, positionOf, seqOf } from './log-storage.js';
import { Promotions } from './promotions.js';
import { ReplicaLinks } from './replica-links.js';
import { settingsOf, type DurableLogOptions, type LogSettings } from './settings.js';
import { ShippingDriver } from './shipping-driver.js';

const cursorsMax = 1_024;
const cursorNameMax = 256;

/** Opens or creates a log. With `peers`, it resolves once this replica listens, and finds the others in the background. */
export async function openLog(options: DurableLogOptions): Promise<DurableLog> {
  const settings = settingsOf(options);
  const signal = signalOf(options);
  return LogHandle.open(settings, signal);
}

/** Checks the user's calls, and passes them to the parts of a replica. */
export class LogHandle implements DurableLog {
  readonly #settings: LogSettings;
  readonly #storage: LogStorage;
  readonly #stack: CloseStack;
  readonly #links: ReplicaLinks;
  readonly #driver: ShippingDriver;
  readonly #promotions: Promotions;
  readonly #autoPromotions: AutoPromotions;
  readonly #appender: Appender;
  #isClosed = false;

  static open(settings: LogSettings, signal?: AbortSignal): Promise<DurableLog> {
    return CloseStack.opening(async (stack) => {
      const storage = await LogStorage.open(settings, stack).catch((error) => Promise.reject(withOwnHint(error)));
      const log = new LogHandle(settings, storage, stack);
      await log.#links.listen();
      signal?.throwIfAborted();
      if (settings.replicas.ids.length > 1) void log.#promotions.start().then(() => log.#autoPromotions.watch());
      else await log.#startAlone();
      return log;
    });
  }

  private constructor(settings: LogSettings, storage: LogStorage, stack: CloseStack) {
    this.#settings = settings;
    this.#storage = storage;
    this.#stack = stack;
    this.#links = stack.use(
      new ReplicaLinks(settings, {
        gate: () => this.#driver.gate,
        report: () => this.#driver.report(),
        respond: (request, from) => this.#promotions.respond(request, from),
        acceptStream: (connection) => this.#driver.attach(connection),
      }),
    );
    const driver = (this.#driver = new ShippingDriver(settings, storage, this.#links));
    this.#promotions = new Promotions(settings, storage, this.#links, driver);
    this.#autoPromotions = new AutoPromotions(settings, this.#links, driver, this.#promotions);
    this.#appender = new Appender(settings, storage, this.#links, driver, this.#promotions);
    stack.defer(async () => {
      await driver.drain();
      await this.#autoPromotions.handOver();
      driver.dispatch({ kind: 'closing' });
      driver.stop(closedError());
    });
  }

  append(bytes: Uint8Array | string, options?: { readonly ack?: AckLevel } & Waiting): Promise<number>;
  append(list: readonly (Uint8Array | string)[], options?: { readonly ack?: AckLevel } & Waiting): Promise<number[]>;
  async append(bytes: unknown, options?: { readonly ack?: AckLevel } & Waiting): Promise<number | number[]> {
    this.#checkOpen();
    return this.#appender.append(bytes, options);
  }

  follow(from?: number, options: Waiting = {}): AsyncIterableIterator<CommittedEntry> {
    this.#checkOpen();
    if (from !== undefined) checkPosition('follow', from);
    checkOptions('follow', options, { signal: true });
    checkSignal(options.signal);
    let isLeft = false;
    const entries = this.#follow(from, options.signal, () => isLeft || this.#isClosed);
    // A generator queues these calls behind a `next` that waits.
    for (const name of ['return', 'throw'] as const) {
      const end = entries[name].bind(entries);
      entries[name] = (value: unknown) => {
        isLeft = true;
        this.#driver.changes.notify();
        return end(value);
      };
    }
    return entries;
  }

  cursor(name: string): number {
    return this.#storage.cursors.get(checkedName(name)) ?? this.#first - 1;
  }

  async saveCursor(name: string, position: number, options?: Waiting): Promise<void> {
    const signal = signalOf(options);
    this.#checkOpen();
    checkPosition('saveCursor', position);
    const { cursors } = this.#storage;
    if (!cursors.has(checkedName(name)) && cursors.size >= cursorsMax)
      throw new EngramError('capacity_exhausted', `a log has at most ${cursorsMax} cursors`, {
        hint: 'Remove one with deleteCursor.',
      });
    const [least, most] = [this.#first - 1, positionOf(this.#storage.committed)];
    if (position < least || position > most)
      throw wrongArgument(`saveCursor takes a committed position, here from ${least} to ${most}, not ${position}`);
    cursors.set(name, position);
    await unlessAborted(this.#storage.save(), signal);
  }

  async deleteCursor(name: string, options?: Waiting): Promise<void> {
    const signal = signalOf(options);
    this.#checkOpen();
    this.#storage.cursors.delete(checkedName(name));
    await unlessAborted(this.#storage.save(), signal);
  }

  async trim(position: number, options?: Waiting): Promise<number> {
    const signal = signalOf(options);
    this.#checkOpen();
    checkPosition('trim', position);
    return unlessAborted(this.#trim(position), signal);
  }

  async #trim(position: number): Promise<number> {
    this.#driver.dispatch({ kind: 'announce' });
    const reports = await this.#links.askEach({ kind: 'report' });
    this.#checkOpen();
    if (!this.#settings.replicas.areAll(reports)) throw needsAll('trim', this.#links);
    const passed = seqOf(Math.min(position, ...this.#storage.cursors.values()));
    await this.#storage.trim(Math.min(passed, ...reports.map(({ committed }) => committed)));
    return this.#first;
  }

  async promote(options?: Waiting): Promise<void> {
    const signal = signalOf(options);
    this.#checkOpen();
    await unlessAborted(this.#promotions.promote(), signal);
  }

  status(): DurableLogStatus {
    const { id: self, replicas, clock } = this.#settings;
    const { isVoter, committed, replica, wal } = this.#storage;
    const { core, problem, loss, changes } = this.#driver;
    const primary = changes.ended ? undefined : this.#driver.primary;
    const known = changes.ended ? undefined : core?.status(clock.now()).peers;
    const peers = replicas.ids
      .filter((id) => id !== self)
      .map((id) => {
        const peer = known?.find((one) => one.peer === id);
        const connected = peer?.connected === true;
        const lag = peer && primary === self ? { entries: peer.entries, seconds: peer.seconds } : undefined;
        return { name: id, id, connected, lag, problem: connected ? undefined : this.#links.problems.get(id) };
      });
    return {
      role: primary === self ? 'primary' : isVoter ? 'follower' : 'joining',
      primary,
      first: this.#first,
      committed: positionOf(committed),
      last: positionOf(replica.durable),
      problem: problem ?? wal.status().reason ?? disputeOf(replica.disputed) ?? differenceIn(replica.reign) ?? loss,
      peers,
    };
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#driver.changes.notify();
    return this.#stack.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #first(): number {
    return Math.max(1, positionOf(this.#storage.first.seq));
  }

  async #startAlone(): Promise<void> {
    if (!this.#storage.logId) await this.#storage.join({ promised: 0, isVoter: true });
    this.#driver.start();
    this.#driver.assign(1);
  }

  async *#follow(
    from: number | undefined,
    signal: AbortSignal | undefined,
    isOver: () => boolean,
  ): AsyncGenerator<CommittedEntry> {
    const storage = this.#storage;
    const { changes } = this.#driver;
    // An empty replica learns only from its primary where the log begins.
    const isFromOldest = from === undefined || (from <= 1 && storage.replica.durable === 0);
    let next = isFromOldest ? undefined : seqOf(Math.max(1, from));
    const wanted = (): number => next ?? seqOf(this.#first);
    const goesOn = (): boolean => {
      signal?.throwIfAborted();
      if (!isOver() && changes.ended) throw changes.ended;
      return !isOver();
    };
    while (goesOn()) {
      if (storage.committed < wanted()) {
        await changes.until(() => isOver() || storage.committed >= wanted(), signal);
        continue;
      }
      for (const { seq, payload } of await storage.readCommitted(wanted())) {
        if (!goesOn()) return;
        next = seq + 1;
        const content = decodeEntry({ seq, payload });
        if (content.kind !== 'entries') continue;
        for (const entry of content.entries)
          if (entry.seq >= seqOf(from ?? 0)) yield { position: positionOf(entry.seq), bytes: Buffer.from(entry.bytes) };
      }
    }
  }

  #checkOpen(): void {
    if (this.#isClosed) throw closedError();
    if (this.#driver.changes.ended) throw this.#driver.changes.ended;
  }
}

function disputeOf(seq: number | undefined): string | undefined {
  if (seq === undefined) return undefined;
  return `the primary lacks the entries that were committed here from position ${positionOf(seq)} on, because a replica ran on an older copy of its directory; save them with follow(), then start this replica with an empty directory`;
}

function differenceIn(reign: PrimaryState | undefined): string | undefined {
  const cursor = [...(reign?.cursors.values() ?? [])].find(({ differsAt }) => differsAt !== undefined);
  if (cursor === undefined) return undefined;
  return `${cursor.node} has other entries up to position ${positionOf(cursor.differsAt!)} and gets no more, because a replica ran on an older copy of its directory; save them with follow(), then start it with an empty directory, or promote it to keep its entries instead`;
}

function checkPosition(method: string, position: number): void {
  if (!Number.isSafeInteger(position) || position < 0)
    throw wrongArgument(`${method} takes a position, a whole number from 0 on, not ${describeValue(position)}`);
}

function checkedName(name: unknown): string {
  if (typeof name === 'string' && name !== '' && name.length <= cursorNameMax) return name;
  throw wrongArgument(`a cursor has a name of 1 to ${cursorNameMax} characters, not ${describeValue(name)}`);
}

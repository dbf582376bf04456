import { OptionsError } from '@engram/kernel';
import { checkOptions, describeValue, wrongArgument } from '@engram/kernel/internal/core';
import { checkSignal, signalOf, CloseStack, unlessAborted } from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import type { AckLevel } from '../../core/index.js';
import { positionOf } from '../../core/log/ledger.js';
import type { PrimaryState } from '../../core/shipping/primary-state.js';
import { Appender } from './appender.js';
import { AutoPromotions } from './auto-promotions.js';
import { listCursors } from './cursor-list.js';
import type {
  CommittedEntry,
  DurableLog,
  DurableLogStatus,
  EntryHandler,
  FetchedSnapshot,
  Waiting,
} from './durable-log.js';
import { closedError, withOwnHint } from './errors.js';
import { keepingAlive } from './keep-alive.js';
import { LogStorage, singleEpoch } from './log-storage.js';
import { Promotions } from './promotions.js';
import { ReadSide } from './read-side.js';
import { ReplicaLinks } from './replica-links.js';
import { settingsOf, type DurableLogOptions, type LogSettings } from './settings.js';
import { ShippingDriver } from './shipping-driver.js';

const cursorNameMax = 256;
const waitingOptions = { signal: true };
const cursorOptions = { replicated: true, signal: true };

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
  readonly #readSide: ReadSide;
  #background: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  static open(settings: LogSettings, signal?: AbortSignal): Promise<DurableLog> {
    return CloseStack.opening(async (stack) => {
      const storage = await LogStorage.open(settings, stack).catch((error) => Promise.reject(withOwnHint(error)));
      const log = new LogHandle(settings, storage, stack);
      await log.#links.listen();
      signal?.throwIfAborted();
      if (settings.replicas.ids.length > 1) void log.#promotions.start().then(() => log.#autoPromotions.watch());
      else await log.#startAlone();
      log.#background = log.#readSide.run();
      return log;
    });
  }

  private constructor(settings: LogSettings, storage: LogStorage, stack: CloseStack) {
    this.#settings = settings;
    this.#storage = storage;
    this.#stack = stack;
    stack.defer(() => this.#background);
    this.#links = stack.use(
      new ReplicaLinks(settings, {
        gate: () => this.#driver.gate,
        report: () => this.#driver.report(),
        respond: async (request, from) => {
          if (request.kind === 'snapshot') this.#readSide.snapshots.checkCanSend();
          const report = await this.#promotions.respond(request, from);
          return { ...report, ...(await this.#readSide.report(request)) };
        },
        sendSnapshot: (connection) => void this.#readSide.snapshots.send(connection),
        acceptStream: (connection) => this.#driver.attach(connection),
      }),
    );
    const driver = (this.#driver = new ShippingDriver(settings, storage, this.#links));
    this.#promotions = new Promotions(settings, storage, this.#links, driver);
    this.#autoPromotions = new AutoPromotions(settings, this.#links, driver, this.#promotions);
    this.#appender = new Appender(settings, storage, this.#links, driver, this.#promotions);
    this.#readSide = new ReadSide({ settings, storage, links: this.#links, driver, appender: this.#appender });
    stack.defer(async () => {
      await driver.drain();
      await this.#autoPromotions.handOver();
      driver.dispatch({ kind: 'closing' });
      driver.stop(closedError());
    });
  }

  append(bytes: Uint8Array | string, options?: { readonly ack?: AckLevel } & Waiting): Promise<number>;
  append(list: readonly (Uint8Array | string)[], options?: { readonly ack?: AckLevel } & Waiting): Promise<number[]>;
  // An async function would add a promise and three microtasks to each append.
  append(bytes: unknown, options?: { readonly ack?: AckLevel } & Waiting): Promise<number | number[]> {
    try {
      this.#checkOpen();
      return this.#appender.append(bytes, options);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  follow(from?: number, options: Waiting = {}): AsyncIterableIterator<CommittedEntry> {
    this.#checkReading('follow', from, options);
    return this.#readSide.readers.follow(from, options.signal);
  }

  read(from?: number, options: Waiting = {}): AsyncIterableIterator<CommittedEntry> {
    this.#checkReading('read', from, options);
    return this.#readSide.readers.read(from, options.signal);
  }

  async consume(name: string, handler: EntryHandler, options: Waiting = {}): Promise<void> {
    this.#checkOpen();
    checkOptions('consume', options, waitingOptions);
    if (typeof handler !== 'function')
      throw wrongArgument(`consume takes a name and a function, not ${describeValue(handler)}`);
    await this.#readSide.consumers.consume(checkedName(name), handler, signalOf(options));
  }

  cursor(name: string): number {
    return this.#readSide.cursors.get(checkedName(name));
  }

  async saveCursor(
    name: string,
    position: number,
    options?: { readonly replicated?: boolean | undefined } & Waiting,
  ): Promise<void> {
    if (options !== undefined) checkOptions('saveCursor', options, cursorOptions);
    const signal = signalOf(options);
    this.#checkOpen();
    checkPosition('saveCursor', position);
    const replicated = options?.replicated;
    if (replicated !== undefined && typeof replicated !== 'boolean')
      throw new OptionsError('replicated', `must be true or false, not ${describeValue(replicated)}`);
    await this.#waitFor(this.#readSide.cursors.save(checkedName(name), position, replicated), signal);
  }

  async deleteCursor(name: string, options?: Waiting): Promise<void> {
    if (options !== undefined) checkOptions('deleteCursor', options, waitingOptions);
    const signal = signalOf(options);
    this.#checkOpen();
    await this.#waitFor(this.#readSide.cursors.delete(checkedName(name)), signal);
  }

  async trim(position: number, options?: Waiting): Promise<number> {
    if (options !== undefined) checkOptions('trim', options, waitingOptions);
    const signal = signalOf(options);
    this.#checkOpen();
    checkPosition('trim', position);
    return this.#waitFor(this.#readSide.trims.trim(position), signal);
  }

  async fetchSnapshot(options: Waiting = {}): Promise<FetchedSnapshot> {
    this.#checkOpen();
    checkOptions('fetchSnapshot', options, waitingOptions);
    return this.#readSide.snapshots.fetch(signalOf(options));
  }

  async promote(options?: Waiting): Promise<void> {
    if (options !== undefined) checkOptions('promote', options, waitingOptions);
    const signal = signalOf(options);
    this.#checkOpen();
    await this.#waitFor(this.#promotions.promote(), signal);
  }

  status(): DurableLogStatus {
    const { id: self, replicas, clock } = this.#settings;
    const { isVoter, knownCommitted, firstPosition, ledger, replica, wal } = this.#storage;
    const { core, problem, loss, changes } = this.#driver;
    const primary = changes.ended ? undefined : this.#driver.primary;
    const known = changes.ended ? undefined : core?.status(clock.now()).peers;
    const peers = replicas.ids
      .filter((id) => id !== self)
      .map((id) => {
        const peer = known?.find((one) => one.peer === id);
        const connected = peer?.connected === true;
        const lag = peer && primary === self ? { entries: peer.entries, seconds: peer.seconds } : undefined;
        return { name: id, connected, lag, problem: connected ? undefined : this.#links.problems.get(id) };
      });
    return {
      role: primary === self ? 'primary' : isVoter ? 'follower' : 'joining',
      primary,
      first: firstPosition,
      committed: ledger.lastEntryUpTo(knownCommitted),
      last: ledger.lastEntryUpTo(replica.durable),
      problem:
        problem ??
        wal.status().reason ??
        this.#driver.disk.problem ??
        this.#driver.descriptors.problem ??
        disputeOf(replica.disputed) ??
        differenceIn(replica.reign) ??
        loss ??
        this.#readSide.problem,
      cursors: listCursors(this.#storage),
      peers,
    };
  }

  async close(options: unknown = undefined): Promise<void> {
    checkNoOptions('close', options);
    return (this.#closing ??= keepingAlive(this.#settings, this.#close()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #waitFor<Result>(work: Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
    return keepingAlive(this.#settings, unlessAborted(work, signal));
  }

  async #close(): Promise<void> {
    const { consumers, readers } = this.#readSide;
    // A handler may use the log to finish its entry.
    if (!consumers.isEmpty) await consumers.stop();
    this.#isClosed = true;
    readers.close();
    await this.#stack.close();
  }

  async #startAlone(): Promise<void> {
    if (!this.#storage.logId) await this.#storage.join({ promised: 0, isVoter: true });
    this.#driver.start();
    this.#driver.assign(singleEpoch);
  }

  #checkReading(method: string, from: number | undefined, options: Waiting): void {
    this.#checkOpen();
    if (from !== undefined) checkPosition(method, from);
    checkOptions(method, options, waitingOptions);
    checkSignal(options.signal);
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

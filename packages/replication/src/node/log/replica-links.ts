import { after, type NodeId } from '@engram/kernel';
import { isClusterId } from '@engram/kernel/internal/core';
import { stageOf } from '../../core/log/format-stage.js';
import type { ReplicaReport } from '../../core/log/replica-set.js';
import { Connection, type Receiver } from './connection.js';
import { messageOf } from './errors.js';
import type { FormatGate } from './format-gate.js';
import { KeptConnections } from './kept-connections.js';
import type { LogSettings } from './settings.js';
import type { LogSocket } from './sockets.js';

/**
 * A connection begins with one request and its response, the report of the replica, both in JSON. After `stream` it carries
 * the messages of the shipping core. After a report with `staysOpen`, it carries further requests.
 * After the others, the caller closes it.
 */
export type Request =
  /** With `cursor`, the report has the position of that local cursor. A restarted primary sets `isResuming`. */
  | {
      readonly kind: 'report';
      readonly cursor?: string;
      readonly isResuming?: boolean;
      readonly wantsRoom?: boolean;
      readonly wantsTrimmable?: boolean;
      readonly staysOpen?: boolean;
    }
  | { readonly kind: 'stream' }
  /** The primary is closing: promote yourself. */
  | { readonly kind: 'take-over' }
  /** The connection goes on to carry a snapshot of the application. */
  | { readonly kind: 'snapshot' }
  /** Promise to refuse lower epochs. */
  | { readonly kind: 'fence'; readonly epoch: number }
  /** The candidate of this epoch is behind: become the interim primary. */
  | { readonly kind: 'ship'; readonly epoch: number };

export interface Responder {
  gate(): Pick<FormatGate, 'stage' | 'heard'>;
  report(): ReplicaReport;
  /** Rejects with the reason for a refusal. */
  respond(request: Request, from: NodeId): Promise<ReplicaReport>;
  acceptStream(connection: Connection): void;
  sendSnapshot(connection: Connection): void;
}

const version = 2;
const stragglerMs = 200;
const timeoutsMs = { report: 2_000, stream: 2_000, snapshot: 2_000, 'take-over': 3_000, fence: 10_000, ship: 20_000 };

/** The connections between this replica and the others. */
export class ReplicaLinks {
  /** Why the last request to a replica failed. */
  readonly problems = new Map<NodeId, string>();
  readonly #settings: LogSettings;
  readonly #responder: Responder;
  readonly #open = new Set<Connection>();
  readonly #dialed = new KeptConnections();
  readonly #accepted = new KeptConnections();
  /** For each replica, the request in flight on its kept connection, and the one that follows it. */
  readonly #asking = new Map<NodeId, Promise<unknown>>();
  readonly #queued = new Map<NodeId, Promise<ReplicaReport | undefined>>();
  /** The replicas that have not responded to the last request. One that can call this replica may still be among them. */
  readonly #silent = new Set<NodeId>();
  #listener: { close(): unknown } | undefined;
  #isClosed = false;

  constructor(settings: LogSettings, responder: Responder) {
    this.#settings = settings;
    this.#responder = responder;
  }

  /** Whether this replica and those that respond to its requests are a majority. */
  get reachesMajority(): boolean {
    return 2 * this.#silent.size < this.#settings.replicas.ids.length;
  }

  askSilent(): void {
    for (const id of this.#silent) void this.reportOf(id);
  }

  async listen(): Promise<void> {
    const { sockets, listen } = this.#settings;
    if (listen !== undefined) this.#listener = await sockets.listen(listen, (socket) => this.#accept(socket));
  }

  /** Returns the reports of those replicas that respond. This replica is asked like the others. */
  async askEach(request: Request, ids = this.#settings.replicas.ids): Promise<ReplicaReport[]> {
    const { id } = this.#settings;
    const reports = await Promise.all(
      ids.map((to) =>
        to === id ? this.#responder.respond(request, id).catch(() => undefined) : this.ask(to, request),
      ),
    );
    return reports.filter((report) => report !== undefined);
  }

  /** Like `askEach`, but once the reports so far are enough, it waits only a little for a replica that may hang. */
  askEnough(
    request: Request,
    ids: readonly NodeId[],
    areEnough: (reports: readonly ReplicaReport[]) => boolean,
  ): Promise<ReplicaReport[]> {
    return new Promise((resolve) => {
      const reports: ReplicaReport[] = [];
      let cancel: (() => void) | undefined;
      const finish = (): void => {
        cancel?.();
        resolve([...reports]);
      };
      const askOne = async (id: NodeId): Promise<void> => {
        reports.push(...(await this.askEach(request, [id])));
        if (areEnough(reports)) cancel ??= after(this.#settings.clock, stragglerMs, finish);
      };
      void Promise.all(ids.map(askOne)).then(finish);
    });
  }

  /** @param keep Takes over the connection, before its next message. */
  ask(to: NodeId, request: Request, keep?: (connection: Connection) => void): Promise<ReplicaReport | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined);
    return this.#exchange(this.#dial(to), to, request, (connection) => {
      if (keep) keep(connection);
      else connection.close();
      if (request.kind === 'stream') this.#reopen(to);
    });
  }

  /**
   * Asks for a report over a connection that stays open. The request leaves after this call. A replica that hangs gets only one at
   * a time, and the calls that arrive meanwhile share the next.
   */
  reportOf(to: NodeId): Promise<ReplicaReport | undefined> {
    const queued = this.#queued.get(to);
    if (queued) return queued;
    const next = Promise.resolve(this.#asking.get(to)).then(() => {
      this.#queued.delete(to);
      return this.#askOverKept(to);
    });
    this.#queued.set(to, next);
    this.#asking.set(to, next);
    return next;
  }

  /** Whether `reportOf` has to open a connection. */
  needsDial(to: NodeId): boolean {
    return !this.#dialed.has(to);
  }

  /** Names the replicas that cannot be reached, with the reasons. */
  describeProblems(): string[] {
    return [...this.problems].map(([id, why]) => `${id} at ${this.#settings.addresses.get(id)}: ${why}`).sort();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const connection of this.#open) connection.close();
    await this.#listener?.close();
  }

  #dial(to: NodeId): Connection {
    const { addresses, sockets } = this.#settings;
    return new Connection(sockets.connect(addresses.get(to)!, to), this.#open);
  }

  /** A new stream shows that the replica can be reached now. A later read may find that its name no longer resolves. */
  #reopen(to: NodeId): void {
    if (this.needsDial(to)) void this.reportOf(to);
  }

  async #askOverKept(to: NodeId): Promise<ReplicaReport | undefined> {
    const request = { kind: 'report', staysOpen: true } as const;
    const keep = (connection: Connection): void => this.#dialed.set(to, connection);
    const kept = this.#dialed.get(to);
    const report = kept && (await this.#exchange(kept, to, request, keep));
    if (report || this.#isClosed) return report;
    // The kept connection may have led to a process that has ended since.
    return this.#exchange(this.#dial(to), to, request, keep);
  }

  /** @param responded Gets the connection before its next message. */
  #exchange(
    connection: Connection,
    to: NodeId,
    request: Request,
    responded: (connection: Connection) => void,
  ): Promise<ReplicaReport | undefined> {
    const { id: from, replicas, clock } = this.#settings;
    return new Promise((resolve) => {
      const timeoutMs = timeoutsMs[request.kind];
      const cancel = after(clock, timeoutMs, () => connection.close(`no response within ${timeoutMs} ms`));
      connection.receiver = {
        message: (bytes) => {
          const response = decode(bytes);
          const { report, refused } = response;
          if (!isReport(report, to))
            return connection.close(typeof refused === 'string' ? refused : 'its response is malformed');
          if (isTooOld(response)) return connection.close(tooOld(to));
          this.#responder.gate().heard(to, stageOf(response['stage']));
          cancel();
          this.problems.delete(to);
          this.#silent.delete(to);
          connection.receiver = undefined;
          responded(connection);
          resolve(report);
        },
        closed: (reason) => {
          cancel();
          this.problems.set(to, reason);
          this.#silent.add(to);
          resolve(undefined);
        },
      };
      const { logId } = this.#responder.report();
      const sender = { version, ...this.#greeting(), from, to, replicas: replicas.ids.join(', '), logId };
      connection.send(encode({ ...request, ...sender }));
    });
  }

  #accept(socket: LogSocket): void {
    const connection = new Connection(socket, this.#open);
    if (this.#isClosed) return connection.close();
    const cancel = after(this.#settings.clock, timeoutsMs.ship, () => connection.close());
    const respond = async (bytes: Buffer): Promise<void> => {
      connection.receiver = { message: () => connection.close(), closed: cancel };
      const request = this.#checked(decode(bytes));
      const report = await this.#responder.respond(request, request.from);
      const staysOpen = request.kind === 'report' && request.staysOpen === true;
      connection.send(encode({ report, ...this.#greeting(), staysOpen }));
      if (!(staysOpen || ['stream', 'snapshot'].includes(request.kind)) || !connection.isOpen) return;
      cancel();
      if (staysOpen) {
        this.#accepted.set(request.from, connection);
        connection.receiver = awaitingRequest;
        return;
      }
      this.problems.delete(request.from);
      if (request.kind === 'snapshot') return this.#responder.sendSnapshot(connection);
      this.#responder.acceptStream(connection);
      this.#reopen(request.from);
    };
    const refuse = (error: unknown): void => connection.send(encode({ refused: messageOf(error) }));
    const awaitingRequest: Receiver = { message: (bytes) => void respond(bytes).catch(refuse), closed: cancel };
    connection.receiver = awaitingRequest;
  }

  #checked(given: Record<string, unknown>): Request & { readonly from: NodeId } {
    const { id, replicas } = this.#settings;
    const { logId } = this.#responder.report();
    const { kind, epoch, from } = given;
    if (given['version'] !== version) throw new Error(`it speaks version ${version} of the protocol`);
    if (given['replicas'] !== replicas.ids.join(', ')) throw new Error(`its replicas are ${replicas.ids.join(', ')}`);
    if (given['to'] !== id) throw new Error(`replica ${id} listens there`);
    if (logId && given['logId'] && given['logId'] !== logId) throw new Error('its directory holds another log');
    const isKnown =
      kind === 'report' ||
      kind === 'stream' ||
      kind === 'take-over' ||
      kind === 'snapshot' ||
      ((kind === 'fence' || kind === 'ship') && isCount(epoch));
    if (!isKnown || !replicas.ids.includes(from as NodeId)) throw new Error('the request is malformed');
    if (isTooOld(given)) throw new Error(tooOld(from as NodeId));
    this.#responder.gate().heard(from as NodeId, stageOf(given['stage']));
    return given as Request & { from: NodeId };
  }

  /**
   * What every request and response says about its sender. A replica of 0.9.0 refuses a greeting without `isLegacy`.
   */
  #greeting(): object {
    return { stage: this.#responder.gate().stage, isLegacy: false };
  }
}

/** From release 0.8.0 on, every greeting has `isLegacy`. */
const isTooOld = (greeting: Record<string, unknown>): boolean => typeof greeting['isLegacy'] !== 'boolean';

/** Both ends show this text. */
const tooOld = (id: NodeId): string =>
  `replica ${id} runs a release before 0.8.0; upgrade all replicas to 0.9.0 first, or stop all and start the new release on each`;

const encode = (message: object): Buffer => Buffer.from(JSON.stringify(message));
const isCount = (value: unknown): boolean => Number.isInteger(value) && Number(value) >= 0 && Number(value) < 2 ** 52;

function decode(bytes: Buffer): Record<string, unknown> {
  try {
    return { ...JSON.parse(bytes.toString()) };
  } catch {
    return {};
  }
}

function isReport(given: unknown, from: NodeId): given is ReplicaReport {
  const report = (given ?? {}) as Partial<ReplicaReport>;
  const { id, logId, promised, committed, position, trimmed = 0, cursor = 0, roomBytes = 0 } = report;
  const { trimmable = 0 } = report;
  const counts = [promised, committed, position?.epoch, position?.seq, trimmed, trimmable, cursor];
  return id === from && (logId === undefined || isClusterId(logId)) && counts.every(isCount) && roomBytes >= 0;
}

import { after, type NodeId } from '@engram/kernel';
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type Greeting,
  type ReceivedRequest,
  type ReceivedResponse,
  type Request,
  type Response,
} from '../../core/log/call-messages.js';
import { EntryLimits } from '../../core/log/entry-limits.js';
import type { ReplicaReport } from '../../core/log/replica-set.js';
import { Connection, type Receiver } from './connection.js';
import { messageOf } from './errors.js';
import type { FormatGate } from './format-gate.js';
import { KeptConnections } from './kept-connections.js';
import { ReplicaMatching, type Mismatch } from './replica-matching.js';
import type { LogSettings } from './settings.js';
import type { LogSocket } from './sockets.js';

export interface Responder {
  gate(): Pick<FormatGate, 'stage' | 'heard'>;
  report(): ReplicaReport;
  /** Rejects with the reason for a refusal. */
  respond(request: Request, from: NodeId): Promise<ReplicaReport>;
  acceptStream(connection: Connection): void;
  sendSnapshot(connection: Connection): void;
}

type Refusal = Extract<Response, { kind: 'refused' }>;

const stragglerMs = 200;
const timeoutsMs = { report: 2_000, stream: 2_000, snapshot: 2_000, 'take-over': 3_000, fence: 10_000, ship: 20_000 };

/** The connections between this replica and the others. */
export class ReplicaLinks {
  /** Why the last request to a replica failed. */
  readonly problems = new Map<NodeId, string>();
  readonly limits: EntryLimits;
  readonly #settings: LogSettings;
  readonly #matching: ReplicaMatching;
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
    this.#matching = new ReplicaMatching(settings);
    this.limits = new EntryLimits(settings.id, settings.replicas.ids, settings.entryLimit);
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

  noteMismatch(other: NodeId, mismatch: Mismatch): void {
    this.problems.set(other, mismatch.reason);
    this.#matching.warn(other, mismatch);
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
          const response = this.#checked(to, decodeResponse(bytes.toString(), to));
          if (response.kind === 'refused') return connection.close(response.reason);
          cancel();
          this.problems.delete(to);
          this.#silent.delete(to);
          connection.receiver = undefined;
          responded(connection);
          resolve(response.report);
        },
        closed: (reason) => {
          cancel();
          this.problems.set(to, reason);
          this.#silent.add(to);
          resolve(undefined);
        },
      };
      const { logId } = this.#responder.report();
      const parties = { from, to, replicas: replicas.ids.join(', '), logId };
      connection.send(Buffer.from(encodeRequest(request, parties, this.#greeting())));
    });
  }

  /** Notes what a response says about its sender. The report of a release that this one cannot work with becomes a refusal. */
  #checked(from: NodeId, { response, greeting }: ReceivedResponse): Response {
    if (response.kind === 'refused' && greeting === undefined) return response;
    const mismatch = this.#matching.ofRelease(from, greeting);
    if (mismatch) {
      this.noteMismatch(from, mismatch);
      return refusal(mismatch.reason, true);
    }
    if (response.kind === 'report') this.#heard(from, greeting!);
    else if (response.isMismatch) this.noteMismatch(from, { reason: response.reason });
    return response;
  }

  #accept(socket: LogSocket): void {
    const connection = new Connection(socket, this.#open);
    if (this.#isClosed) return connection.close();
    const cancel = after(this.#settings.clock, timeoutsMs.ship, () => connection.close());
    const send = (response: Response): void => connection.send(Buffer.from(encodeResponse(response, this.#greeting())));
    const respond = async (bytes: Buffer): Promise<void> => {
      const received = decodeRequest(bytes.toString());
      const request = this.#admitted(received);
      // A request of a later release does not spoil the connection.
      if (received.request.kind !== 'unknown')
        connection.receiver = { message: () => connection.close(), closed: cancel };
      if (request.kind === 'refused') return send(request);
      const { from } = received.parties;
      const report = await this.#responder.respond(request, from);
      const staysOpen = request.kind === 'report' && request.staysOpen === true;
      send({ kind: 'report', report, staysOpen });
      if (!(staysOpen || ['stream', 'snapshot'].includes(request.kind)) || !connection.isOpen) return;
      cancel();
      if (staysOpen) {
        this.#accepted.set(from, connection);
        connection.receiver = awaitingRequest;
        return;
      }
      this.problems.delete(from);
      if (request.kind === 'snapshot') return this.#responder.sendSnapshot(connection);
      this.#responder.acceptStream(connection);
      this.#reopen(from);
    };
    const refuse = (error: unknown): void => send(refusal(messageOf(error)));
    const awaitingRequest: Receiver = { message: (bytes) => void respond(bytes).catch(refuse), closed: cancel };
    connection.receiver = awaitingRequest;
  }

  /** The request, or its refusal. The versions come first, because another version may mean other things by the same fields. */
  #admitted({ request, parties, greeting }: ReceivedRequest): Request | Refusal {
    const { from } = parties;
    const isReplica = this.#settings.replicas.ids.includes(from);
    const otherRelease = isReplica ? this.#matching.ofRelease(from, greeting) : undefined;
    if (otherRelease) {
      this.noteMismatch(from, otherRelease);
      return refusal(otherRelease.reason, true);
    }
    const mismatch = this.#matching.ofParties(parties, this.#responder.report().logId);
    if (mismatch) return refusal(mismatch.reason, true);
    if (!isReplica || request.kind === 'malformed') return refusal('the request is malformed');
    this.#heard(from, greeting!);
    return request.kind === 'unknown' ? refusal(`it does not know the request ${request.name}`) : request;
  }

  #heard(from: NodeId, { stage, entryBytesMax }: Greeting): void {
    this.#responder.gate().heard(from, stage);
    this.limits.heard(from, entryBytesMax);
  }

  #greeting(): Greeting {
    const { versions, entryLimit } = this.#settings;
    return { versions, entryBytesMax: entryLimit.own, stage: this.#responder.gate().stage };
  }
}

const refusal = (reason: string, isMismatch = false): Refusal => ({ kind: 'refused', reason, isMismatch });

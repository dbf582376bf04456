/** Decides who a client is, from the key that it sends. */
import { timingSafeEqual } from 'node:crypto';
import { ownersHeader, type Person } from '@engram/agents/owners';
import { EngramError, every, nowMs, type Clock } from '@engram/kernel';
import {
  clientHeader,
  forwardedByHeader,
  ownRequest,
  withHeader,
  type OperationsFor,
} from '@engram/engine/internal/node';
import type { ApiKey, SecretHash } from './api-key.js';
import type { AuditLog, AuditReport } from './audit-log.js';
import type { AuditSeal } from './audit-seal.js';
import { Client } from './client.js';
import { GuardedOperations } from './guarded-operations.js';
import type { KeyStore } from './key-store.js';
import { OwnedOperations } from './owned-operations.js';
import { hashOfSecret, readSecretKey } from './secret-key.js';

export interface AccessOptions {
  /**
   * Whether requests without a key are answered too, while clients are being given keys. An invalid key is refused
   * either way.
   */
  readonly isOptional: boolean;
  readonly store: KeyStore;
  /** The key of this machine. It allows everything, and is valid on this node only. */
  readonly localKey: ApiKey;
  /** Whether this node reaches a majority of its cluster, so that it hears of revoked keys. */
  readonly isCurrent: () => boolean;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
  readonly clock: Clock;
  readonly audit: AuditLog;
  /** Undefined for a node that runs alone: nobody else could remember its record. */
  readonly seal?: AuditSeal | undefined;
  /** Called for each request without a key that was answered. */
  readonly onWithoutKey?: () => void;
  /** Called for each request that was refused for its key. */
  readonly onRefused?: (refusal: AccessRefusal) => void;
}

export interface AccessRefusal {
  readonly reason: 'missing' | 'malformed' | 'unknown' | 'expired' | 'outdated';
  /** Id of the key, if it has one. It is public. */
  readonly key?: string;
}

/** How long a node that is cut off from the majority accepts the keys that it knew. */
export const outdatedAfterMs = 600_000;
/** How often a node notes that its keys are current. */
const notedEveryMs = 5_000;

/** A client without a key, where keys are optional. It may do everything but give itself a key for later. */
const anybody = new Client({ id: '', name: 'anybody', roles: ['admin', 'operator'], spaces: ['*'] });

interface CheckedKey {
  readonly key: ApiKey;
  readonly client: Client;
  /** When the key, or this secret of it, expires. */
  readonly untilMs: number;
}

/** How many valid headers are remembered. */
const checkedMax = 1_000;

const noHash: SecretHash = { sha256: Buffer.alloc(32) };

export class Access {
  readonly #options: AccessOptions;
  #currentAtMs: number;
  /** Headers that were valid, because a hash takes longer than everything else. A changed key is another object. */
  readonly #checked = new Map<string, CheckedKey>();
  readonly #limited = new WeakMap<ApiKey, ApiKey>();
  readonly #stopNoting: () => void;
  /** Resolves when the last check of the audit log that was asked for has ended. */
  #verified: Promise<unknown> = Promise.resolve();
  /** The check that has not begun yet. */
  #nextReport: Promise<AuditReport> | undefined;

  constructor(options: AccessOptions) {
    this.#options = options;
    this.#currentAtMs = nowMs(options.clock);
    this.#stopNoting = every(options.clock, notedEveryMs, () => this.#note());
  }

  close(): void {
    this.#stopNoting();
  }

  get isOptional(): boolean {
    return this.#options.isOptional;
  }

  get store(): KeyStore {
    return this.#options.store;
  }

  get audit(): AuditLog {
    return this.#options.audit;
  }

  /**
   * Checks whether the audit log of this node is whole. A check reads all of it, so one runs at a time. Callers that come
   * meanwhile share the next, because the running one may have passed an edit.
   *
   * @throws EngramError when the cluster cannot be asked
   */
  verifyAudit(): Promise<AuditReport> {
    this.#nextReport ??= this.#verified.then(async () => {
      this.#nextReport = undefined;
      const sealed = await this.#options.seal?.read();
      const report = await this.audit.verify(sealed && [sealed]);
      return { ...report, problem: sealed?.problem ?? report.problem };
    });
    this.#verified = this.#nextReport.catch(() => undefined);
    return this.#nextReport;
  }

  /** Takes the audit log as it is now for whole, once somebody has looked at what was wrong. */
  async acceptAudit(): Promise<void> {
    await this.#options.seal?.accept();
  }

  /**
   * Returns the client that sent a request.
   *
   * @param authorization Value of the header `Authorization`.
   * @throws EngramError `unauthenticated`; `not_ready` while this node does not know the keys of its cluster;
   *   `unavailable` when it has not heard for too long which keys were revoked.
   */
  clientOf(authorization: string | undefined): Client {
    if (authorization === undefined && this.#options.isOptional) {
      this.#options.onWithoutKey?.();
      return anybody;
    }
    const before = this.knownClient(authorization);
    if (before !== undefined) return before;
    const given = /^Bearer +(\S+) *$/i.exec(authorization ?? '')?.[1];
    if (given === undefined)
      throw this.#refused(
        { reason: 'missing' },
        authorization === undefined
          ? 'This node requires a key, and the request has none.'
          : 'The header Authorization is not of the form `Bearer engram_…`.',
        'Send a key as `Authorization: Bearer engram_…`. On the machine of a node, `engram` needs none with --data-dir, and `engram keys create` makes one for others.',
      );
    const key = readSecretKey(given);
    if (key === undefined)
      throw this.#refused(
        { reason: 'malformed' },
        'The key of the request is malformed: it is truncated or mistyped.',
        'Copy the whole key. It begins with engram_ and has 65 characters.',
      );
    const known = this.#find(key.id);
    const nowMs = this.#options.wallClockMs();
    const hash = hashOfSecret(key.secret);
    // An unknown id takes as long as a wrong secret, and is answered in the same way.
    const secret = (known?.secrets ?? [noHash]).filter(({ sha256 }) => timingSafeEqual(sha256, hash)).at(0);
    if (known === undefined || secret === undefined) throw this.#invalid('unknown', key.id);
    const found = { key: known, client: new Client(known), untilMs: endOf(known, secret) };
    if (nowMs >= found.untilMs) throw this.#invalid('expired', key.id);
    if (this.#checked.size >= checkedMax) this.#checked.clear();
    this.#checked.set(authorization!, found);
    return found.client;
  }

  /** The client that the same header stood for before. Undefined if the key has changed since. Counts no refusal. */
  knownClient(authorization: string | undefined): Client | undefined {
    const found = authorization === undefined ? undefined : this.#checked.get(authorization);
    if (found === undefined || this.#find(found.key.id) !== found.key) return undefined;
    return this.#options.wallClockMs() < found.untilMs ? found.client : undefined;
  }

  /** Whether a header that was accepted before still would be. */
  isValid(authorization: string | undefined): boolean {
    try {
      this.clientOf(authorization);
      return true;
    } catch {
      return false;
    }
  }

  /** Refuses a call of gRPC before its request is read. @throws EngramError as `clientOf`, and `forbidden` */
  authorizeCall(path: string, authorization: string | undefined): void {
    const client = this.clientOf(authorization);
    // A stream takes one of a few places as soon as it is opened. Other calls are checked with their operation.
    if (path.endsWith('/StoreStream')) client.mustBeAllowed('write');
  }

  /** Lets clients do what their keys allow. */
  forClients(operationsFor: OperationsFor): OperationsFor {
    const isKey = (id: string): boolean => this.store.keys()?.has(id) === true;
    return (caller) => {
      const client = this.clientOf(caller.header('authorization'));
      const named = withHeader(caller, (name) => (name === clientHeader ? client.toString() : caller.header(name)));
      const owned = new OwnedOperations(
        this.#personOf(client, caller.header(ownersHeader)),
        operationsFor(named),
        isKey,
      );
      return new GuardedOperations(client, owned, { log: this.audit, requestId: caller.requestId });
    };
  }

  /** The key of the machine is another at each start, so it is recorded as nobody. */
  #personOf(client: Client, view: string | undefined): Person {
    const ownsAll = client.id === this.#options.localKey.id;
    return {
      id: ownsAll || client === anybody ? undefined : client.id,
      isAdmin: client.roles.includes('admin'),
      ownsAll,
      view: view === 'own' || view === 'shown' ? view : undefined,
    };
  }

  #find(id: string): ApiKey | undefined {
    const { localKey, store } = this.#options;
    if (id === localKey.id) return localKey;
    const keys = store.keys();
    if (keys === undefined)
      throw new EngramError('not_ready', 'This node does not know yet which keys its cluster has.', {
        hint: 'Try again in a moment, or use a node that is ready.',
      });
    this.#note();
    const key = keys.get(id);
    if (key === undefined || nowMs(this.#options.clock) - this.#currentAtMs <= outdatedAfterMs) return key;
    // Whoever looks after the node must see how it is, and learns nothing else.
    if (new Client(key).may('monitor')) return this.#onlyMonitoring(key);
    throw this.#refused(
      { reason: 'outdated', key: id },
      'This node has not reached a majority of its cluster for 10 minutes, so the key may have been revoked meanwhile.',
      "Use a node that is ready. Keys with the role monitor or operator can still read this node's status, and on its machine `engram` works with --data-dir.",
      'unavailable',
    );
  }

  /** The same object each time, so that it is recognised. */
  #onlyMonitoring(key: ApiKey): ApiKey {
    let limited = this.#limited.get(key);
    if (limited === undefined) this.#limited.set(key, (limited = { ...key, roles: ['monitor'] }));
    return limited;
  }

  #note(): void {
    if (this.#options.isCurrent()) this.#currentAtMs = nowMs(this.#options.clock);
  }

  #invalid(reason: 'unknown' | 'expired', key: string): EngramError {
    return this.#refused(
      { reason, key },
      `The key ${key} is not valid: it is unknown, expired or revoked.`,
      'Ask an operator for another one. `engram keys list` shows the keys of the cluster.',
    );
  }

  #refused(
    refusal: AccessRefusal,
    message: string,
    hint: string,
    code: 'unauthenticated' | 'unavailable' = 'unauthenticated',
  ): EngramError {
    this.#options.onRefused?.(refusal);
    this.audit.refused({ key: refusal.key ?? '-', what: 'authenticate', result: refusal.reason });
    return new EngramError(code, message, { hint });
  }
}

/**
 * Answers requests that other nodes forward, for the client that they name.
 *
 * @param access Undefined where this node answers everybody.
 */
export function forNodes(operationsFor: OperationsFor, access?: Access): OperationsFor {
  return (caller) => {
    const client = caller.header(clientHeader);
    const operations = operationsFor(caller);
    if (client === ownRequest) return operations;
    if (client !== undefined) return new GuardedOperations(Client.parse(client), operations);
    // The other node answers everybody. Where keys are needed, it must not be a way around them.
    if (access === undefined || access.isOptional) return operations;
    throw new EngramError(
      'forbidden',
      `The node ${caller.header(forwardedByHeader) ?? ''} accepts requests without a key, and this node does not.`,
      { hint: 'Set server.auth_mode to the same value on all nodes.' },
    );
  };
}

function endOf({ expiresAtMs = Infinity }: ApiKey, { untilMs = Infinity }: SecretHash): number {
  return Math.min(expiresAtMs, untilMs);
}

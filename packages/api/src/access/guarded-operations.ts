import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import {
  optionsOfItems,
  refusal,
  spaceNotFound,
  type DeletedSpace,
  type ErasureOperations,
  type ForgottenStep,
  type MemoryOperations,
  type RecallAnswer,
} from '@engram/engine/internal/node';
import type { AuditLog } from './audit-log.js';
import type { Client } from './client.js';
import type { Permission } from '@engram/contract/roles';

type Operation<Name extends keyof MemoryOperations> = Extract<MemoryOperations[Name], (...given: never[]) => unknown>;
type Answer<Name extends keyof MemoryOperations> = ReturnType<Operation<Name>>;

/** The most conflicts that one request may ask for. */
const conflictsMax = 1_000;

/** Where the changes of a request are recorded. */
export interface Audit {
  readonly log: AuditLog;
  readonly requestId: string;
}

/**
 * The operations that a client may use. Spaces that its key does not name do not exist for it: reads of them fail like
 * reads of a space that nobody has created, and lists leave them out.
 */
export class GuardedOperations implements MemoryOperations {
  readonly #client: Client;
  readonly #operations: MemoryOperations;
  readonly #audit: Audit | undefined;

  /** @param audit Undefined on a node that answers for another one, which has recorded the request. */
  constructor(client: Client, operations: MemoryOperations, audit?: Audit) {
    this.#client = client;
    this.#operations = operations;
    this.#audit = audit;
  }

  get session(): string | undefined {
    return this.#operations.session;
  }

  get staleReason(): string | undefined {
    return this.#operations.staleReason;
  }

  async store(...[draft, options]: Parameters<MemoryOperations['store']>): Answer<'store'> {
    this.#mustChange('write', draft.space);
    return this.#operations.store(draft, options);
  }

  async storeBatch(...[drafts, options = {}]: Parameters<MemoryOperations['storeBatch']>): Answer<'storeBatch'> {
    this.#allowed('write');
    const known = [...drafts.keys()].filter((index) => this.#client.knows(drafts[index]!.space));
    const allowed = known.map((index) => drafts[index]!);
    const stored = known.length === 0 ? [] : await this.#operations.storeBatch(allowed, optionsOfItems(options, known));
    let next = 0;
    return drafts.map(({ space }, index) =>
      index === known[next] ? stored[next++]! : refusal(this.#foreign('write', space)),
    );
  }

  async forget(...[space, id, options]: Parameters<MemoryOperations['forget']>): Answer<'forget'> {
    this.#mustChange('write', space);
    return this.#operations.forget(space, id, options);
  }

  async checkForget(space: SpaceId, id: MemoryId): Promise<void> {
    this.#mustRead(space);
    await this.#operations.checkForget?.(space, id);
  }

  /** The audit log has no filter, which may itself name a person. */
  get erasure(): ErasureOperations {
    const erasure = this.#operations.erasure;
    return {
      forgetMatching: async (space, request) => {
        this.#mustChange('write', space);
        const step = (): Promise<ForgottenStep> => erasure.forgetMatching(space, request);
        return request.confirm === true ? this.#recorded('forgetMatching', space, step) : step();
      },
      deleteSpace: async (space, request) => {
        this.#mustChange('manage', space);
        const deletion = (): Promise<DeletedSpace> => erasure.deleteSpace(space, request);
        return request?.dryRun === true ? deletion() : this.#recorded('deleteSpace', space, deletion);
      },
    };
  }

  get(space: SpaceId, id: MemoryId): Answer<'get'> {
    this.#mustRead(space);
    return this.#operations.get(space, id);
  }

  list(...[space, request]: Parameters<MemoryOperations['list']>): Answer<'list'> {
    this.#mustRead(space);
    return this.#operations.list(space, request);
  }

  recall(request: Parameters<MemoryOperations['recall']>[0]): RecallAnswer | Promise<RecallAnswer> {
    this.#allowed('read');
    if (request.spaces !== '*') for (const space of request.spaces) this.#mustRead(space);
    return this.#operations.recall({ ...request, within: (space) => this.#client.knows(space) });
  }

  async listSpaces(range: Parameters<MemoryOperations['listSpaces']>[0] = {}): Promise<Awaited<Answer<'listSpaces'>>> {
    this.#allowed('describe');
    const within = (space: SpaceId): boolean => this.#client.sees(space) && range.within?.(space) !== false;
    return this.#operations.listSpaces({ ...range, within });
  }

  space(space: SpaceId): Answer<'space'> {
    this.#allowed('describe');
    if (!this.#client.sees(space)) throw this.#hidden('describe', space);
    return this.#operations.space(space);
  }

  async patterns(
    space: SpaceId,
    limit: number,
    options?: Parameters<MemoryOperations['patterns']>[2],
  ): Answer<'patterns'> {
    this.#mustRead(space);
    return this.#operations.patterns(space, limit, options);
  }

  async listConflicts(
    request: Parameters<MemoryOperations['listConflicts']>[0],
  ): Promise<Awaited<Answer<'listConflicts'>>> {
    this.#allowed('read');
    const within = (space: SpaceId): boolean => this.#client.knows(space);
    const found = await this.#operations.listConflicts({ ...request, limit: conflictsMax, within });
    const conflicts = found.conflicts.filter(({ memory, others }) => {
      const space = (memory ?? others[0])?.space;
      return space !== undefined && within(space);
    });
    return { ...found, conflicts: conflicts.slice(0, request.limit) };
  }

  async decideConflict(...[space, ...rest]: Parameters<MemoryOperations['decideConflict']>): Answer<'decideConflict'> {
    this.#mustChange('manage', space);
    return this.#recorded('decideConflict', space, () => this.#operations.decideConflict(space, ...rest));
  }

  async setSpacePolicy(...[space, policy]: Parameters<MemoryOperations['setSpacePolicy']>): Answer<'setSpacePolicy'> {
    this.#mustChange('manage', space);
    return this.#recorded('setSpacePolicy', space, () => this.#operations.setSpacePolicy(space, policy));
  }

  /** Nothing is changed before it is recorded. */
  async #recorded<Result>(what: string, space: SpaceId, work: () => Promise<Result>): Promise<Result> {
    if (this.#audit === undefined) return work();
    const { log, requestId: request } = this.#audit;
    const action = { key: this.#client.id, name: this.#client.name, what, space, request };
    await log.record({ ...action, result: 'begun' });
    try {
      const result = await work();
      log.follow({ ...action, result: 'done' });
      return result;
    } catch (error) {
      log.follow({ ...action, result: error instanceof EngramError ? error.code : 'internal' });
      throw error;
    }
  }

  #mustRead(space: SpaceId): void {
    this.#allowed('read', space);
    if (!this.#client.knows(space)) throw this.#hidden('read', space);
  }

  /** A write says nothing about whether the space exists, so the refusal can say what is wrong. */
  #mustChange(permission: Permission, space: SpaceId): void {
    this.#allowed(permission, space);
    if (!this.#client.knows(space)) throw this.#foreign(permission, space);
  }

  /** @throws EngramError `forbidden` */
  #allowed(permission: Permission, space?: SpaceId): void {
    if (!this.#client.may(permission)) this.#refused(permission, space);
    this.#client.mustBeAllowed(permission);
  }

  #hidden(permission: Permission, space: SpaceId): EngramError {
    this.#refused(permission, space);
    return spaceNotFound(space);
  }

  #refused(permission: Permission, space: SpaceId | undefined): void {
    if (this.#audit === undefined) return;
    const { log, requestId: request } = this.#audit;
    const { id: key, name } = this.#client;
    log.refused({ key, name, what: permission, ...(space && { space }), result: 'forbidden', request }, permission);
  }

  #foreign(permission: Permission, space: SpaceId): EngramError {
    this.#refused(permission, space);
    const { name, id, spaces } = this.#client;
    const named = spaces.length === 0 ? 'names no space' : `is for ${spaces.join(', ')}`;
    return new EngramError('forbidden', `The key ${name} (${id}) ${named}, and not for space ${space}.`, {
      hint: permission === 'write' ? 'Store into a space of the key, or use another key.' : 'Use another key.',
      details: { space },
    });
  }
}

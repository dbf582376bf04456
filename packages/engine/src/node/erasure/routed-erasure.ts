import { EngramError, type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import { inTimeFor } from '../engine/write-pace.js';
import { durabilityOf } from '../messages/from-message.js';
import { filterMessage } from '../messages/to-message.js';
import { outwaitDoubts } from '../routing/confirmed-reads.js';
import { checkMatchIsKnown } from '../routing/match-format.js';
import { collectWrites, erasing, isAbsent, type ErasingContext } from './absent-writes.js';
import {
  checkForgetFilter,
  type DeletedSpace,
  type DeleteSpaceRequest,
  type ErasureOperations,
  type ForgetMatchingRequest,
  type ForgottenStep,
} from './erasure-operations.js';

/** Sends both operations to the primary of the space, the dry run too: another replica could count too few. */
export class RoutedErasure implements ErasureOperations {
  readonly #context: ErasingContext;

  constructor(context: ErasingContext) {
    this.#context = context;
  }

  async forgetMatching(space: SpaceId, request: ForgetMatchingRequest): Promise<ForgottenStep> {
    const context = this.#context;
    const { engine, requests, router } = context.parts;
    checkForgetFilter(request);
    checkMatchIsKnown(context, request);
    const pace = inTimeFor(context.caller, {});
    /** The barrier comes before each attempt: a write that arrives after the scan is missed, and a new primary may lack some. */
    const afterBarrier = async (
      primary: NodeId,
      leftMs: number,
      scan: () => Promise<Omit<ForgottenStep, 'missingNodes'>>,
    ): Promise<ForgottenStep> => {
      const missingNodes = await collectWrites(context, space, primary, leftMs);
      try {
        return { ...(await scan()), missingNodes };
      } catch (error) {
        // The space may exist only on a missing node.
        if (missingNodes.length > 0 && isAbsent(error)) return { matched: 0, missingNodes };
        throw error;
      }
    };
    return context.run<ForgottenStep>(
      { operation: 'forget_matching', kind: 'write', space, idempotent: true },
      {
        local: () =>
          afterBarrier(engine.nodeId, context.budgetMs(), async () => {
            await outwaitDoubts(context.parts, { space }, router.nowMs() + context.budgetMs() / 2);
            return this.#noted(await engine.erasure.forgetMatching(space, request, pace));
          }),
        remote: (node, deadlineMs) => {
          const endsAtMs = router.nowMs() + deadlineMs;
          return afterBarrier(node, deadlineMs, async () => {
            const { tag, cursor, confirm } = request;
            const { after: whenAfter, before: whenBefore, ...values } = filterMessage(request);
            const { matched, next, durability } = await requests.forward(
              node,
              'forgetMatching',
              { memorySpace: space, tag, whenAfter, whenBefore, ...values, confirm: confirm === true, cursor },
              context.writing(Math.max(0, endsAtMs - router.nowMs()), true),
            );
            return {
              matched,
              ...(next !== undefined && { next: next as MemoryId }),
              ...(durability && { durability: durabilityOf(durability) }),
            };
          });
        },
      },
    );
  }

  deleteSpace(space: SpaceId, request: DeleteSpaceRequest = {}): Promise<DeletedSpace> {
    return erasing(this.#context, space, () => this.#deleteAtPrimary(space, request));
  }

  /** A forwarded attempt may arrive after its retry was acknowledged. It names the generation, so that it spares the next one. */
  #deleteAtPrimary(space: SpaceId, asked: DeleteSpaceRequest): Promise<DeletedSpace> {
    let request = asked;
    const context = this.#context;
    const { engine, requests, router } = context.parts;
    const refused = (error: unknown): never => {
      throw whileFormatSpreads(error, router.cluster.map());
    };
    return context.run(
      { operation: 'delete_space', kind: 'write', space, idempotent: true },
      {
        local: async () => this.#noted(await engine.erasure.deleteSpace(space, request).catch(refused)),
        remote: async (node, deadlineMs) => {
          const endsAtMs = router.nowMs() + deadlineMs;
          const send = ({ dryRun, generation }: DeleteSpaceRequest, leftMs: number) =>
            requests
              .forward(
                node,
                'deleteSpace',
                { memorySpace: space, dryRun: dryRun === true, generation },
                context.writing(leftMs, true),
              )
              .catch(refused);
          if (request.generation === undefined && request.dryRun !== true)
            request = { ...request, generation: (await send({ dryRun: true }, deadlineMs)).generation };
          const { memories, generation, durability } = await send(request, Math.max(0, endsAtMs - router.nowMs()));
          return { memories, generation, ...(durability && { durability: durabilityOf(durability) }) };
        },
      },
    );
  }

  /** Adds the position of a write to the session. */
  #noted<Result extends Pick<DeletedSpace, 'durability'>>(result: Result): Result {
    if (result.durability) this.#context.wrote({ durability: result.durability });
    return result;
  }
}

/** A primary learns and records a format shortly after it was finalized, or after its cluster formed. The router waits for that. */
function whileFormatSpreads(error: unknown, map: ClusterMap | undefined): unknown {
  const needed = error instanceof EngramError ? error.details['neededFormat'] : undefined;
  if (typeof needed !== 'number' || (map?.format?.number ?? 1) < needed) return error;
  return new EngramError('unavailable', `The primary has not recorded format ${needed} yet.`, {
    hint: 'Nothing was deleted. Try again in a moment. If the error persists, check the disk of the primary.',
    details: { retryAfterMs: 100 },
  });
}

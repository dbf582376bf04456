import { nowMs, OptionsError, parseSpaceId, type Clock, type MemoryId } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';
import type { InSpace, MemoryFilter } from '@engram/memory';
import { defaultSpace } from '@engram/memory/internal/node';
import type { WithinTime } from './memory-node.js';
import type { ErasureOperations } from './node/internal.js';

/** Which memories to forget: at least one field, and all that are given apply together. */
export interface ForgetFilter extends MemoryFilter {
  /** Only memories that have this tag. */
  readonly tag?: string;
}

/** How to forget by a filter. `timeoutMs` applies to each step. */
export interface ForgetMatchingOptions extends InSpace, WithinTime {
  /** Forgets the memories. Without it, they are only counted. @default false */
  readonly confirm?: boolean;
  /** Called after each step, with the sums so far. */
  readonly onProgress?: (progress: Forgotten) => void;
}

/** What a filter has matched. A step that had to be repeated counts only what its first attempt left. */
export interface Forgotten {
  readonly matched: number;
  /** The same with `confirm`, otherwise 0. */
  readonly forgotten: number;
  /** Nodes that have not handed over their writes. A memory that only such a node has was not seen: repeat the call when they are back. */
  readonly missingNodes: readonly string[];
}

/** How to delete a space. */
export interface DeleteSpaceOptions extends WithinTime {
  /** Only counts its memories. @default false */
  readonly dryRun?: boolean;
}

/** Runs one request, with its retries. `spentMs` is what earlier requests of the call have used of its timeout. */
export type RunErasure = <Result>(
  terms: {
    readonly timeoutMs: number | undefined;
    readonly signal: AbortSignal | undefined;
    readonly spentMs?: number;
    readonly isWrite: boolean;
  },
  call: (erasure: ErasureOperations) => Promise<Result>,
) => Promise<Result>;

export async function forgetMatching(
  run: RunErasure,
  filter: ForgetFilter,
  options: ForgetMatchingOptions,
): Promise<Forgotten> {
  checkOptions<ForgetMatchingOptions>('forgetMatching', options, {
    space: true,
    confirm: true,
    onProgress: true,
    timeoutMs: true,
    signal: true,
  });
  // The rest of the filter would match the memories of others.
  for (const [name, value] of Object.entries(filter ?? {}))
    if (value === undefined || value === null)
      throw new OptionsError(name, 'has no value; give it one, or leave it out');
  checkOptions<ForgetFilter>('forgetMatching', filter, {
    tag: true,
    afterMs: true,
    beforeMs: true,
    metadata: true,
    match: true,
  });
  const space = options.space === undefined ? defaultSpace : parseSpaceId(options.space);
  const confirm = options.confirm === true;
  let sums: Forgotten = { matched: 0, forgotten: 0, missingNodes: [] };
  let cursor: MemoryId | undefined;
  do {
    const request = { ...filter, confirm, ...(cursor !== undefined && { cursor }) };
    const step = await run({ timeoutMs: options.timeoutMs, signal: options.signal, isWrite: confirm }, (erasure) =>
      erasure.forgetMatching(space, request),
    );
    const matched = sums.matched + step.matched;
    sums = {
      matched,
      forgotten: confirm ? matched : 0,
      missingNodes: [...new Set([...sums.missingNodes, ...step.missingNodes])],
    };
    options.onProgress?.(sums);
    cursor = step.next;
  } while (cursor !== undefined);
  return sums;
}

export async function deleteSpace(
  run: RunErasure,
  clock: Clock,
  name: string,
  options: DeleteSpaceOptions,
): Promise<{ readonly memories: number }> {
  checkOptions<DeleteSpaceOptions>('deleteSpace', options, { dryRun: true, timeoutMs: true, signal: true });
  const space = parseSpaceId(name);
  const { timeoutMs, signal } = options;
  const beganMs = nowMs(clock);
  const { memories, generation } = await run({ timeoutMs, signal, isWrite: false }, (erasure) =>
    erasure.deleteSpace(space, { dryRun: true }),
  );
  if (options.dryRun) return { memories };
  const spentMs = nowMs(clock) - beganMs;
  // An attempt that was given up may still arrive after the name is in use again.
  await run({ timeoutMs, signal, spentMs, isWrite: true }, (erasure) => erasure.deleteSpace(space, { generation }));
  return { memories };
}

import { checkOptions } from './check-options.js';
import { fieldError, notOfNode } from './engram-error.js';
import { checkFilter, filterNames, inPath, withoutValue } from './filter.js';
import type { InSpace, MemoryFilter, WithinTime } from './memories.js';
import { timeLeft, type Requests } from './requests.js';
import { cueFields } from './wire.js';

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

interface WireStep {
  readonly matched: number;
  readonly forgotten: number;
  readonly next?: string;
  readonly missing_nodes: readonly string[];
}

export async function forgetMatching(
  requests: Requests,
  filter: ForgetFilter,
  options: ForgetMatchingOptions,
  defaultSpace: string,
): Promise<Forgotten> {
  checkOptions('forgetMatching', options, ['space', 'confirm', 'onProgress', 'timeoutMs', 'signal']);
  const { space = defaultSpace, confirm, onProgress, timeoutMs, signal } = options;
  checkOptions('the filter of forgetMatching', filter, ['tag', ...filterNames]);
  checkFilter(filter, ['tag']);
  // A read takes `undefined` for an absent field. A forget cannot be taken back, so it does not.
  const [unset] = Object.entries(filter).find(([, value]) => value === undefined) ?? [];
  if (unset !== undefined) throw withoutValue(unset);
  const path = `/api/v1/spaces/${inPath('space', space)}/forget`;
  let sums: Forgotten = { matched: 0, forgotten: 0, missingNodes: [] };
  for (let cursor: string | undefined; ;) {
    const body = { ...cueFields(filter), confirm, cursor };
    const step = (await requests.send({ method: 'POST', path, body, space, isWrite: confirm, timeoutMs, signal }))
      .body as WireStep;
    sums = {
      matched: sums.matched + step.matched,
      forgotten: sums.forgotten + step.forgotten,
      missingNodes: [...new Set([...sums.missingNodes, ...step.missing_nodes])],
    };
    onProgress?.(sums);
    if (step.next === undefined) return sums;
    if (cursor !== undefined && step.next <= cursor)
      throw notOfNode(`the server returned the step after ${cursor} again`);
    cursor = step.next;
  }
}

export async function deleteSpace(
  requests: Requests,
  space: string,
  options: DeleteSpaceOptions,
  defaultTimeoutMs: number,
): Promise<{ readonly memories: number }> {
  checkOptions('deleteSpace', options, ['dryRun', 'timeoutMs', 'signal']);
  const { dryRun = false, timeoutMs = defaultTimeoutMs, signal } = options;
  // A path would take any scalar for a name.
  if (typeof space !== 'string')
    throw fieldError('space', `the space is ${String(space)}`, 'Name the space to delete.');
  const path = `/api/v1/spaces/${inPath('space', space)}`;
  const send = async (query: string, leftMs: number, isWrite?: boolean) => {
    const { body } = await requests.send({
      method: 'DELETE',
      path: `${path}?${query}`,
      space,
      isWrite,
      timeoutMs: leftMs,
      signal,
    });
    return body as { readonly memories: number; readonly generation: number };
  };
  const beganAt = performance.now();
  const { memories, generation } = await send('dry_run=true', timeoutMs);
  // An attempt that was given up may still arrive after the name is in use again.
  if (!dryRun) await send(`generation=${generation}`, timeLeft(timeoutMs, beganAt), true);
  return { memories };
}

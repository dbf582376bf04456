/** Claims about types that no source file depends on. Tests are not type-checked, but `npm test -- tool-types` checks this file. */
import { on, once } from 'node:events';
import type { EngramClient } from '@engram/client';
import type { ClusterNodeHandle, ClusterSwim } from '@engram/cluster';
import type { MemoryNodeHandle } from '@engram/engine';
import type { LastWriteMap, LiveMap } from '@engram/gossip';
import { assert } from '@engram/kernel/internal/core';
import type { SwimNode } from '@engram/swim';

/** Code that is written for a client also runs with a node in the same process. */
export function nodeAsClient(
  node: MemoryNodeHandle,
): Pick<EngramClient, 'remember' | 'recall' | 'forget' | 'get' | 'list'> {
  return node;
}

/** `assert` narrows the type of its condition. */
export function narrowedByAssert(value: string | undefined): string {
  assert(value !== undefined, 'the value is present');
  return value;
}

/** `once` and `on` of Node.js take everything that has `on`. */
export function awaitedByNode(
  handle: SwimNode | ClusterSwim | LastWriteMap<string> | LiveMap<number> | ClusterNodeHandle | MemoryNodeHandle,
  signal: AbortSignal,
): [Promise<unknown[]>, AsyncIterable<unknown[]>] {
  return [once(handle, 'event', { signal }), on(handle, 'event', { signal })];
}

/** A program cannot call the members that exist only for the types of Node.js. */
export function notAnEventTarget(swim: SwimNode): void {
  // @ts-expect-error The type is `never`.
  swim.addEventListener('joined', () => undefined);
}

/**
 * A memory never changes, so Engram repeats, pins, unpins or moves one by storing it under another id. Such a memory is still
 * the one that its user knows, and a forget of either id takes it too. Equal text alone never leads here.
 */
import { createHash } from 'node:crypto';
import { unpinnedIdOf, type Project } from './origins.js';
import type { Copy } from './repeats/copies.js';
import { withPinsAndRepeats } from './repeats/repeated-versions.js';
import type { MemoryReads } from './repeats/search.js';

/** Each step doubles the ids that are read. */
const renamingsMax = 3;

/** The id of a fact in the project that has taken it. Transcripts keep the earlier one. */
export function movedIdOf(id: string): string {
  const digest = createHash('sha256').update(JSON.stringify(id)).digest('hex');
  return `moved-${digest.slice(0, 24)}`;
}

/** The ids that a memory may have got in place of this one. */
export function renamedIdsOf(id: string): string[] {
  return [movedIdOf(id), unpinnedIdOf(id)].filter((next) => next !== undefined);
}

/** The stored memory of an id, followed by its pins and repeats. Empty if there is none. */
export async function withDerivedMemories(reads: MemoryReads, id: string, project?: Project): Promise<Copy[]> {
  const first = await presentMemoryOf(reads, id);
  return first === undefined ? [] : withPinsAndRepeats(reads, first, project);
}

/** The memory of an id, which may have got another one. */
export async function presentMemoryOf({ get }: MemoryReads, id: string): Promise<Copy | undefined> {
  let ids = [id];
  for (let renamings = 0; renamings <= renamingsMax; renamings++) {
    const memories = await Promise.all(ids.map(get));
    const present = memories.find((memory) => memory !== undefined);
    if (present !== undefined) return present;
    ids = ids.flatMap(renamedIdsOf);
  }
  return undefined;
}

/**
 * A memory never changes, so Engram repeats, pins, unpins or moves one by storing it under another id. Such a memory is still
 * the one that its user knows, and a forget of either id takes it too. Equal text alone never leads here.
 */
import { createHash } from 'node:crypto';
import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierVersionsOf, isPinOf } from './corrections.js';
import { unpinnedIdOf, type Project } from './origins.js';
import type { Copy } from './repeats/copies.js';
import { withRepeats } from './repeats/repeated-versions.js';
import { nextVersionsOf, type MemoryReads } from './repeats/search.js';

/** Each step doubles the ids that are read. */
const renamingsMax = 3;
const pinsMax = 50;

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
  if (first === undefined) return [];
  const found = new Map([[first.id, first]]);
  // A loop over a Map also visits the entries that it adds.
  for (const memory of found.values()) {
    if (found.size >= pinsMax) break;
    for (const pin of await pinsAround(reads, memory)) found.set(pin.id, pin);
  }
  return withRepeats(reads, [...found.values()], project);
}

async function presentMemoryOf({ get }: MemoryReads, id: string): Promise<Copy | undefined> {
  let ids = [id];
  for (let renamings = 0; renamings <= renamingsMax; renamings++) {
    const memories = await Promise.all(ids.map(get));
    const present = memories.find((memory) => memory !== undefined);
    if (present !== undefined) return present;
    ids = ids.flatMap(renamedIdsOf);
  }
  return undefined;
}

async function pinsAround({ get, search }: MemoryReads, memory: Copy): Promise<Copy[]> {
  // Pinning a version of a key is a put, which leaves no earlier version.
  if (memory.metadata?.[metadataKeys.key] !== undefined) return [];
  const [older, newer] = await Promise.all([previousVersionOf(get, memory), nextVersionsOf(search, memory)]);
  return [
    ...(older !== undefined && isPinOf(memory, older) ? [older] : []),
    ...newer.filter((version) => isPinOf(version, memory)),
  ];
}

/** The latest earlier version that is still stored. */
export async function previousVersionOf(get: MemoryReads['get'], { metadata }: Copy): Promise<Copy | undefined> {
  for (const id of earlierVersionsOf(metadata)) {
    const version = await get(id);
    if (version !== undefined) return version;
  }
  return undefined;
}

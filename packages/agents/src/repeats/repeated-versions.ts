/** Finds the versions that repeating a statement has made of it. A forget takes them all, or an earlier one would count again. */
import { metadataKeys } from '@engram/memory/internal/choices';
import { earlierVersionsOf, isPinOf } from '../corrections.js';
import { inBatches } from '@engram/common/in-batches';
import type { Project } from '../origins.js';
import { textKey, type Copy } from './copies.js';
import { copiesOf, currentCopiesOf } from './lookalikes.js';
import { callsAtOnce, nextVersionsOf, type MemoryReads } from './search.js';
import { isMarked } from './marks.js';
import { isStatement, rivalsOf } from './statements.js';

const pinsMax = 50;

/** A memory, followed by its pins and repeats. */
export async function withPinsAndRepeats(reads: MemoryReads, first: Copy, project?: Project): Promise<Copy[]> {
  const found = new Map([[first.id, first]]);
  // A loop over a Map also visits the entries that it adds.
  for (const memory of found.values()) {
    if (found.size >= pinsMax) break;
    for (const pin of await pinsAround(reads, memory)) found.set(pin.id, pin);
  }
  return withRepeats(reads, [...found.values()], project);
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

/**
 * These memories, followed by their repeats and the pins of those.
 *
 * @param memories A memory and its pins.
 */
export async function withRepeats(reads: MemoryReads, memories: readonly Copy[], project?: Project): Promise<Copy[]> {
  const found = new Map(memories.map((memory) => [memory.id, memory]));
  const statement =
    memories.find(isStatement) ?? memories.find(({ metadata }) => earlierVersionsOf(metadata).length > 0);
  if (statement === undefined) return [...found.values()];
  const copies = await copiesOf(reads.search, statement.content);
  const links = await linksAmong([...memories, ...copies], reads.get);
  let current: Promise<Copy[]> | undefined;
  const mayHaveRivals = (): boolean => copies.some((copy) => isMarked(copy) && !found.has(copy.id));
  // A loop over a Map also visits the entries that it adds.
  for (const memory of found.values()) {
    for (const linked of links.get(memory.id) ?? []) found.set(linked.id, linked);
    if (!mayHaveRivals()) continue;
    current ??= currentCopiesOf(reads.search, statement.content);
    for (const rival of rivalsOf(memory, await current, project)) found.set(rival.id, rival);
  }
  return [...found.values()];
}

/** By id, the versions that a repeat or a pin ties to it, in both directions. Reads the earlier ones that the search has missed. */
async function linksAmong(copies: readonly Copy[], read: MemoryReads['get']): Promise<Map<string, Copy[]>> {
  const versions = new Map(copies.map((copy) => [copy.id, copy]));
  const get = async (id: string): Promise<Copy | undefined> => versions.get(id) ?? read(id);
  const links = new Map<string, Copy[]>();
  const link = ({ id }: Copy, to: Copy): void => void links.set(id, [...(links.get(id) ?? []), to]);
  for (const newer of versions.values())
    for (const older of await replacedBy(newer, get)) {
      const isRepeat = isMarked(newer) && textKey(newer.content) === textKey(older.content);
      if (!isRepeat && !isPinOf(newer, older)) continue;
      versions.set(older.id, older);
      link(newer, older);
      link(older, newer);
    }
  return links;
}

/** The stored versions that a memory replaces directly. It lists the others only because its predecessor does. */
export async function replacedBy({ metadata }: Copy, get: MemoryReads['get']): Promise<Copy[]> {
  const ids = earlierVersionsOf(metadata);
  for (const [at, id] of ids.entries()) {
    const previous = await get(id);
    if (previous === undefined) continue;
    const inherited = earlierVersionsOf(previous.metadata);
    const direct = ids.slice(at + 1).filter((other) => !inherited.includes(other));
    const others = await inBatches(direct, callsAtOnce, get);
    return [previous, ...others.filter((other) => other !== undefined)];
  }
  return [];
}

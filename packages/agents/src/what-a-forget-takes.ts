/**
 * The rule of the tool, the command and the page: a forget takes a memory, its repeats and pins, and its earlier versions, so that
 * no old value counts again. Only recorded links lead to a version. The APIs' `DELETE` removes one.
 */
// The page bundles this file.
import { originKeys, personal, type Project } from './origins.js';
import { personOf } from './owners.js';
import { areOfTwoProjects, projectIdOf, type Copy } from './repeats/copies.js';
import { replacedBy, withPinsAndRepeats } from './repeats/repeated-versions.js';
import type { MemoryReads } from './repeats/search.js';

export interface Taken {
  /** To be forgotten in this order, with the named memory last. So nothing counts again meanwhile, and a forget that fails can be repeated. */
  readonly going: readonly Copy[];
  /** The earlier versions that belong elsewhere. They stay, and may count again. */
  readonly spared: readonly Copy[];
}

export interface Forgetter {
  readonly project?: Project | undefined;
  /** Whether the caller may change a memory. @default every one */
  readonly mayChange?: (memory: Copy) => Promise<boolean>;
}

export async function whatAForgetTakes(reads: MemoryReads, named: Copy, forgetter: Forgetter = {}): Promise<Taken> {
  const versions = await withPinsAndRepeats(reads, named, forgetter.project);
  const { going, spared } = await withEarlierVersions(reads, versions, forgetter);
  return { going: [...going.filter(({ id }) => id !== named.id), named], spared };
}

/** These memories and their earlier versions, oldest first. A filter takes no more, because it may leave later repeats out on purpose. */
export async function withEarlierVersions(
  reads: Pick<MemoryReads, 'get'>,
  memories: readonly Copy[],
  { project, mayChange = async () => true }: Forgetter = {},
): Promise<Taken> {
  const going = new Map<string, Copy>();
  for (const memory of memories) if (await mayChange(memory)) going.set(memory.id, memory);
  const spared = new Map<string, Copy>();
  const get = async (id: string): Promise<Copy | undefined> => going.get(id) ?? reads.get(id);
  // A loop over a Map also visits the entries that it adds.
  for (const newer of going.values())
    for (const older of await replacedBy(newer, get)) {
      if (going.has(older.id)) continue;
      const isTaken = isVersionOf(newer, older, project) && (await mayChange(older));
      (isTaken ? going : spared).set(older.id, older);
    }
  return {
    going: [...going.values()].reverse().sort((a, b) => a.storedAtMs - b.storedAtMs),
    spared: [...spared.values()].filter(({ id }) => !going.has(id)),
  };
}

/** The APIs let a memory supersede any other. A correction leaves its project only to become personal, or with its checkout. */
function isVersionOf(newer: Copy, older: Copy, project: Project | undefined): boolean {
  const owners = [newer, older].map(personOf);
  if (!owners.includes(undefined) && owners[0] !== owners[1]) return false;
  if (!areOfTwoProjects(newer, older, project) || projectIdOf(newer) === personal) return true;
  const clone = newer.metadata?.[originKeys.clone];
  return clone !== undefined && clone === older.metadata?.[originKeys.clone];
}

/**
 * The rule of the tool, the command and the page: a forget takes a memory, its repeats and pins, and its earlier versions, so that
 * no old value counts again. Only recorded links lead to a version. The APIs' `DELETE` removes one.
 */
// The page bundles this file.
import { originKeys, personal, type Project } from './origins.js';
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
  readonly mayChange?: (memory: Copy) => boolean;
}

export async function whatAForgetTakes(reads: MemoryReads, named: Copy, forgetter: Forgetter = {}): Promise<Taken> {
  const { project, mayChange = () => true } = forgetter;
  const derived = await withPinsAndRepeats(reads, named, project);
  const going = new Map([named, ...derived.filter(mayChange)].map((memory) => [memory.id, memory]));
  const spared = new Map<string, Copy>();
  const get = async (each: string): Promise<Copy | undefined> => going.get(each) ?? reads.get(each);
  // A loop over a Map also visits the entries that it adds.
  for (const newer of going.values())
    for (const older of await replacedBy(newer, get))
      (mayChange(older) && isVersionOf(newer, older, project) ? going : spared).set(older.id, older);
  const others = [...going.values()].slice(1).reverse();
  return {
    going: [...others.sort((a, b) => a.storedAtMs - b.storedAtMs), named],
    spared: [...spared.values()].filter((memory) => !going.has(memory.id)),
  };
}

/** The APIs let a memory supersede any other. A correction leaves its project only to become personal, or with its checkout. */
function isVersionOf(newer: Copy, older: Copy, project: Project | undefined): boolean {
  if (!areOfTwoProjects(newer, older, project) || projectIdOf(newer) === personal) return true;
  const clone = newer.metadata?.[originKeys.clone];
  return clone !== undefined && clone === older.metadata?.[originKeys.clone];
}

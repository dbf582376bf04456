/**
 * What imports and the tools for agents record about the origin of a memory. The keys are ordinary metadata, which
 * every release stores: nodes refuse an unknown key that begins with `engram.`.
 */
export const originKeys = {
  /** The id of the project. */
  project: 'engram_project',
  /** The name of the project, for people. Two projects may have the same one. */
  projectName: 'engram_project_name',
  /** True for what an agent has remembered in a project, so that a filter tells it from the imported notes. */
  remembered: 'engram_remembered',
  /** The file or directory that `engram import` was given, written like a `source`. */
  import: 'engram_import',
  /** Of a row or a record: a hash of the path of its file. */
  file: 'engram_file',
  /** A number that orders the notes of a file. */
  position: 'engram_position',
  /** When the file of a note was last changed as the note was stored, in milliseconds. */
  changed: 'engram_changed_ms',
  /** The worktree or clone from which a note was stored. */
  checkout: 'engram_checkout',
  /** The id of the `Clone` in which it was stored. */
  clone: 'engram_clone',
  /** See `Project.within`. On a memory without a project: the marks of where `engram store` or an import has found it. */
  within: 'engram_within',
  /** Of an opt-out: the ids of the projects and clones that it covers. */
  optedOut: 'engram_opted_out',
  /** What an import has found in a field such as `Category`. These may be tags too, but assign the memory to no project. */
  labels: 'engram_labels',
  /** How many steps of an exchange in a chat were read, or when an exported chat last changed. A reading with less does not replace it. */
  steps: 'engram_steps',
  /** The ids of the facts that an exchange has stored by a call of `remember`. A node forgets it with any of them. */
  facts: 'engram_stated',
  /** The links of release 0.5.0, which include facts with similar words. They have no effect. */
  similarFacts: 'engram_facts',
  /** Of a personal memory: whose it is. Only a node writes it. See `owners.ts`. */
  owner: 'engram_owner',
  /** From the third version of a memory on: the id of the first. A filter finds the later ones by it. */
  firstVersion: 'engram_first_version',
} as const;

/** The id of the project whose memories hold in every project, and the tag that puts a new memory there. */
export const personal = 'personal';

export interface Project {
  readonly name: string;
  /** New memories get the first. Earlier ones may have any. Empty if only the name is known. */
  readonly ids: readonly string[];
  /**
   * The ids of the checkout before it moved or its remote changed. Another project may still have them, so only what `clone` has
   * stored under them counts.
   */
  readonly earlierIds?: readonly string[];
  /** The one of `ids` that a checkout has from its path, where another repository may have been before. */
  readonly pathId?: string;
  readonly clone?: Clone;
  /** The projects whose memories hold here too: those around a submodule, or around a folder without Git. */
  readonly parents?: readonly Project[];
  /** The ids of all folders and repositories around it. The opt-out of any of them covers it. */
  readonly within?: readonly string[];
}

/** A repository on one disk, with its worktrees. It stays the same when it moves, and a copy is another one. */
export interface Clone {
  readonly id: string;
  /** What its memories from before release 0.5.0 have in place of the id. Only notes have a `checkout`. */
  readonly unmarked?: { readonly name: string; readonly checkout: string };
}

interface Stored {
  readonly metadata?: Readonly<Record<string, unknown>> | undefined;
}

/** The metadata that makes a memory one of the project. */
export function projectMetadata(project: Project | undefined): Record<string, string | string[]> {
  const id = project?.ids[0];
  if (id === undefined) return {};
  const { name, clone, within = [] } = project!;
  return {
    [originKeys.project]: id,
    [originKeys.projectName]: name,
    ...(clone && { [originKeys.clone]: clone.id }),
    ...(within.length > 0 && { [originKeys.within]: [...within] }),
  };
}

/** The memory with only the tags that may assign it to a project. */
export function withoutLabels<Memory extends Stored & { readonly tags: readonly string[] }>(memory: Memory): Memory {
  const labels = memory.metadata?.[originKeys.labels];
  return Array.isArray(labels) ? { ...memory, tags: memory.tags.filter((tag) => !labels.includes(tag)) } : memory;
}

/** Whether the recorded origin of a memory is this project. */
export function isStoredIn(project: Project, memory: Stored): boolean {
  if (isOfPredecessor(project, memory)) return false;
  const { ids, earlierIds = [], clone } = project;
  const id = memory.metadata?.[originKeys.project] as string;
  return ids.includes(id) || (earlierIds.includes(id) && isStoredBy(clone, memory));
}

/** Whether another repository has stored the memory while it had the path of this one. */
export function isOfPredecessor({ pathId, clone }: Project, { metadata = {} }: Stored): boolean {
  const { [originKeys.project]: id, [originKeys.clone]: storedBy = clone?.id } = metadata;
  return pathId !== undefined && id === pathId && storedBy !== clone?.id;
}

export function isStoredBy(clone: Clone | undefined, { metadata = {} }: Stored): boolean {
  const { [originKeys.clone]: id, [originKeys.checkout]: checkout, [originKeys.projectName]: name } = metadata;
  if (id !== undefined) return id === clone?.id;
  if (checkout !== undefined) return checkout === clone?.unmarked?.checkout;
  return name !== undefined && name === clone?.unmarked?.name;
}

/** The start of the id of an imported note or message, which all those of its file share. Undefined for any other id. */
export function filePrefixIn(id: string): string | undefined {
  return /^(note\.[\da-f]{8}|turn)\.[\da-f]{16}\./.exec(id)?.[0];
}

/** Ends the id of the memory that takes the place of a deleted note in the history of a correction. */
export const standInSuffix = '.deleted';
export const isStandIn = (id: string): boolean => id.endsWith(standInSuffix) && filePrefixIn(id) !== undefined;

/** Whether an import has stored the memory from a transcript. */
export const isOfChat = (id: string): boolean => filePrefixIn(id)?.startsWith('turn.') === true;

/** The id of a fact, or for a version of a key the id under which a node finds the key's present memory. */
export const withoutVersion = (id: string): string => /^:key:[\w-]{22}(?=:[\da-f]{40}$)/.exec(id)?.[0] ?? id;

/** The memory that has replaced a version of a key, which the forget of that version leaves in place. */
export async function laterValueOf<Value extends { readonly id: string }>(
  id: string,
  get: (id: string) => Promise<Value | undefined>,
): Promise<Value | undefined> {
  const present = withoutVersion(id) === id ? undefined : await get(withoutVersion(id));
  // Later versions sort first. A replica that lags may still show this one, or an earlier one.
  return present && present.id < id ? present : undefined;
}

/** The id of the version that takes the place of a pinned memory, and expires. Transcripts keep the earlier one. */
export const unpinnedIdOf = (id: string): string | undefined => (id.length > 100 ? undefined : `unpinned-${id}`);

/** The id under which a changed copy of an exchange replaces it. */
export const nextGenerationOf = (id: string): string =>
  id.replace(/(?:\.(\d+))?$/, (_, generation = 0) => `.${Number(generation) + 1}`);

/** The facts with which an exchange is forgotten, each without its version. */
export function factsOf({ metadata }: Stored): string[] {
  return [metadata?.[originKeys.facts]].flat().filter((id) => typeof id === 'string');
}

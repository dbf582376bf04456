/** What a correction takes over from the memory that it corrects, so that the same filters find both, and erase both. */
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { originKeys } from './origins.js';

/** The author, the owner, the source and the place in a file belong to one version, as do the expiry and the link to an earlier one. */
const ofOneVersion: readonly string[] = [
  metadataKeys.writtenBy,
  metadataKeys.source,
  originKeys.owner,
  originKeys.import,
  originKeys.position,
  originKeys.changed,
  originKeys.checkout,
  originKeys.steps,
  originKeys.facts,
  originKeys.similarFacts,
];

/** A version names this many of those before it. */
export const earlierMax = 50;

type Metadata<Value = unknown> = Readonly<Record<string, Value>>;

/** The keys of the application, the project, and the earlier versions, so that a chain outlasts one of its links. */
export function inheritedMetadata<Value>(
  metadata: Metadata<Value> = {},
): Record<string, Value | string | string[] | true> {
  const own = Object.entries(metadata).filter(([key]) => !ofOneVersion.includes(key) && !key.startsWith('engram.'));
  const earlier = earlierVersionsOf(metadata).slice(0, earlierMax);
  return {
    ...(earlier.length > 0 && { [originKeys.firstVersion]: earlier.at(-1)! }),
    ...Object.fromEntries(own),
    // Somebody has stated it, so sessions in the project begin with it, also if it corrects an imported note.
    ...(originKeys.project in metadata && { [originKeys.remembered]: true }),
    ...(earlier.length > 0 && { [metadataKeys.earlierVersions]: earlier }),
  };
}

/** The ids of the versions that a memory replaces, directly or not, latest first. */
export function earlierVersionsOf(metadata: Metadata = {}): string[] {
  const { [metadataKeys.supersedes]: older, [metadataKeys.earlierVersions]: earlier } = metadata;
  return typeof older === 'string' ? [older, ...[earlier].flat().filter((id) => typeof id === 'string')] : [];
}

/** The filters that find the versions after the next one, even if that is gone. They find other versions too. */
export function laterVersionFilters(id: string, metadata: Metadata = {}): Record<string, string>[] {
  const { [metadataKeys.supersedes]: older, [originKeys.firstVersion]: first } = metadata;
  // A chain that a program has begun records its versions only from the first correction by Engram's own tools.
  const firsts = typeof first === 'string' ? [first] : typeof older === 'string' ? [older, id] : [id];
  return firsts.map((each) => ({ [originKeys.firstVersion]: each.slice(0, 128) }));
}

/** A pin would keep a correction from expiring. */
export function inheritedTags(tags: readonly string[], expires: boolean): string[] {
  return tags.filter((tag) => !expires || tag !== pinnedTag);
}

interface Version {
  readonly id: string;
  readonly content: string;
  readonly tags: readonly string[];
  readonly whenMs: number;
  readonly metadata?: Metadata | undefined;
}

/**
 * Whether pinning or unpinning has made `newer` of its earlier version `older`. A correction has its own time, and a pin keeps that
 * of its memory. Unpinning may have forgotten the pinned version between the two.
 */
export function isPinOf(newer: Version, older: Version): boolean {
  const otherTagsOf = ({ tags }: Version): string => JSON.stringify(tags.filter((tag) => tag !== pinnedTag).sort());
  const isAdjacent = earlierVersionsOf(newer.metadata)[0] === older.id;
  const changesPin = newer.tags.includes(pinnedTag) !== older.tags.includes(pinnedTag);
  return (
    (changesPin || !isAdjacent) &&
    otherTagsOf(newer) === otherTagsOf(older) &&
    newer.whenMs === older.whenMs &&
    newer.content === older.content
  );
}

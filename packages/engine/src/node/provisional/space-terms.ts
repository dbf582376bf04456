/** What a node must know about a space to take a write to it without its primary. */
import { parseSpaceId, type SpaceId } from '@engram/kernel';

export type PartitionPolicy = 'majority' | 'available';

export interface SpaceTerms {
  /** Absent if that of the cluster applies. */
  readonly policy?: PartitionPolicy | undefined;
  /** Absent until the space has a vector. */
  readonly dimension?: number | undefined;
  /** How often the space was deleted. Absent if never. */
  readonly generation?: number | undefined;
}

/** The spaces of one partition whose terms differ from those of a new space. */
export interface Listing {
  readonly spaces: ReadonlyMap<SpaceId, SpaceTerms>;
  /** False if there are more such spaces than a listing may have. Nothing is known of the others then. */
  readonly isComplete: boolean;
}

/** The spaces of all listings together, with room for partitions that have more than their share. */
const spacesMax = 262_144;
const spacesOfListingMax = 8_192;

export function listedMax(partitions: number): number {
  return Math.min(spacesOfListingMax, Math.ceil(spacesMax / partitions));
}

export function listingOf(
  all: Iterable<readonly [SpaceId, SpaceTerms]>,
  ofCluster: PartitionPolicy,
  limit: number,
): Listing {
  const spaces = new Map<SpaceId, SpaceTerms>();
  for (const [space, terms] of all) {
    const listed = listedTerms(terms, ofCluster);
    if (listed === undefined) continue;
    if (spaces.size === limit) return { spaces, isComplete: false };
    spaces.set(space, listed);
  }
  return { spaces, isComplete: true };
}

/** What a listing says about a space. Undefined if it need not name it. */
export function listedTerms(terms: SpaceTerms, ofCluster: PartitionPolicy): SpaceTerms | undefined {
  const { policy, ...others } = terms;
  if ((policy ?? ofCluster) === 'majority') return policy && { policy };
  return policy !== undefined || Object.values(others).some((value) => value !== undefined) ? terms : undefined;
}

/** Undefined if the listing cannot tell. */
export function termsIn({ spaces, isComplete }: Listing, space: SpaceId): SpaceTerms | undefined {
  return spaces.get(space) ?? (isComplete ? {} : undefined);
}

export function listingJson({ spaces, isComplete }: Listing): string {
  return JSON.stringify({ spaces: [...spaces], isComplete });
}

/** Ignores fields that a later release may add. @throws Error unless it is what `listingJson` writes */
export function parseListing(json: unknown): Listing {
  const { spaces, isComplete } = (json ?? {}) as Record<string, unknown>;
  if (!Array.isArray(spaces) || spaces.length > spacesOfListingMax || typeof isComplete !== 'boolean')
    throw new TypeError('invalid listing of spaces');
  return { spaces: new Map(spaces.map(parseEntry)), isComplete };
}

export function isPartitionPolicy(value: unknown): value is PartitionPolicy {
  return value === 'majority' || value === 'available';
}

function parseEntry(entry: unknown): [SpaceId, SpaceTerms] {
  const [space, terms] = entry as [unknown, Record<string, unknown>];
  const { policy, dimension, generation } = terms;
  if (
    (policy !== undefined && !isPartitionPolicy(policy)) ||
    !isCountOrAbsent(dimension) ||
    !isCountOrAbsent(generation)
  )
    throw new TypeError('these are not the terms of a space');
  return [parseSpaceId(space as string), { policy, dimension, generation }];
}

function isCountOrAbsent(value: unknown): value is number | undefined {
  return value === undefined || (Number.isSafeInteger(value) && (value as number) > 0);
}

import type { SpaceId } from '@engram/kernel';

export const spacesChosenAtOnce = 4_096;

/**
 * The spaces that a backup reads from this node, in order. It yields an empty part whenever other work should run.
 *
 * @param deleted Are all read, whether or not their names are in use again.
 */
export function* scannedSpaces(
  existing: readonly SpaceId[],
  deleted: readonly SpaceId[],
  isRead: (space: SpaceId) => boolean,
): Generator<[], SpaceId[]> {
  const isDeleted = new Set(deleted);
  const spaces: SpaceId[] = [];
  for (const [at, space] of existing.entries()) {
    if (at > 0 && at % spacesChosenAtOnce === 0) yield [];
    if (isRead(space) && !isDeleted.has(space)) spaces.push(space);
  }
  return deleted.length === 0 ? spaces : spaces.concat(deleted).sort();
}

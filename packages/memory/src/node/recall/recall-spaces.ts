import { EngramError, type SpaceId } from '@engram/kernel';
import { checkCue, checkRecallOptions, withoutEmptyText, type Cue, type RecallOptions } from '../../core/cue.js';
import type { LazyIndex } from '../../core/small-spaces/lazy-index.js';

/** One space to search, and the part of the cue that fits it. */
export interface Search {
  readonly space: SpaceId;
  readonly index: LazyIndex;
  readonly cue: Cue;
}

/**
 * Searches one space after the other until the time is up, and returns the spaces that it missed, in the order of the request.
 * It yields once for each space. The caller runs the search, if there is one, and passes whether the space was searched.
 *
 * A vector can only be compared with vectors of the same dimension. If at least one of the spaces has the dimension
 * of the cue, the others are searched with the text of the cue, or not at all without text. If no space has it, the
 * caller used the wrong model.
 *
 * @param asked Each space once.
 * @param indexOf Undefined for a space that does not exist.
 */
export function* recallSpaces(
  asked: Iterable<SpaceId>,
  indexOf: (space: SpaceId) => LazyIndex | undefined,
  given: Cue,
  options: RecallOptions,
  inTime: () => boolean,
): Generator<Search | undefined, SpaceId[], boolean> {
  // Checked here as well, so that an invalid cue is refused even if none of the spaces exists.
  checkCue(given);
  checkRecallOptions(options);
  const cue = withoutEmptyText(given);
  const { embedding, ...words } = cue;
  const dimensions = new Set<number>();
  const missed: SpaceId[] = [];
  for (const space of asked) {
    const index = indexOf(space);
    if (index === undefined) continue;
    const { dimension } = index;
    if (dimension !== undefined) dimensions.add(dimension);
    const fits = embedding === undefined || dimension === undefined || dimension === embedding.length;
    const isLate = !inTime();
    const isSearched = !isLate && (fits || words.text !== undefined);
    const wasSearched = yield isSearched ? { space, index, cue: fits ? cue : words } : undefined;
    if (!wasSearched && (isLate || isSearched)) missed.push(space);
  }
  const [expected] = dimensions;
  if (embedding !== undefined && expected !== undefined && !dimensions.has(embedding.length))
    throw new EngramError(
      'embedding_dimension_mismatch',
      `embedding has ${embedding.length} dimensions; the space asked holds embeddings of ${expected}`,
      { details: { expected, actual: embedding.length } },
    );
  return missed;
}

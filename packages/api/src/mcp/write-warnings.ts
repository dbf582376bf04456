/** Tells an agent where a write has less effect than it would expect. */
import type * as Core from '@engram/memory/core';
import type { Copy } from '../repeats/copies.js';

const namedMax = 10;

/** @param known The earlier copies of its text. */
export function warningAbout(
  stored: Copy,
  known: readonly Copy[],
  { expiryOf, searchableCharacters }: Pick<typeof Core, 'expiryOf' | 'searchableCharacters'>,
): string | undefined {
  const { length } = stored.content;
  const searchable = searchableCharacters(stored.content);
  const lasting = known.find((copy) => (expiryOf(copy) ?? Infinity) > (expiryOf(stored) ?? Infinity));
  return sentences(
    searchable < length &&
      `Only the first ${searchable} of ${length} characters are searchable. Remember the rest in shorter parts.`,
    lasting !== undefined &&
      `The copy ${lasting.id} outlasts this one. To let the text expire, forget that copy, then remember it again.`,
  );
}

export function warningOfKept(kept: readonly Copy[], isComplete: boolean): string | undefined {
  const tags = [...new Set(kept.flatMap((copy) => copy.tags))].slice(0, namedMax);
  return sentences(
    kept.length > 0 &&
      `The text stays under other tags. To delete it there too, forget ${kept[0]!.id} with the tags ${JSON.stringify(tags)}.`,
    !isComplete && 'Not all memories could be searched for copies. Recall the text to check.',
  );
}

const sentences = (...all: readonly (string | false)[]): string | undefined =>
  all.filter(Boolean).join(' ') || undefined;

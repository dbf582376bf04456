/** Tells an agent where a write has less effect than it would expect. */
import { shorten } from '@engram/kernel';
import { pinnedTag } from '@engram/memory/choices';
import type * as Core from '@engram/memory/core';
import { projectIdOf, type Copy } from '../repeats/copies.js';
import { maskedPart, secretMask } from '../secrets/index.js';
import type { Target } from './repeated-writes.js';

const namedMax = 10;

export const foreignWarning =
  'The memory to supersede is of another project, and still holds there. Yours was stored as a new one.';

/** @param known The earlier copies of its text. */
export function warningAbout(
  stored: Copy,
  askedTags: readonly string[],
  known: readonly Copy[],
  target: Target | undefined,
  masked: number,
  { expiryOf, searchableCharacters }: Pick<typeof Core, 'expiryOf' | 'searchableCharacters'>,
): string | undefined {
  const { length } = stored.content;
  const searchable = searchableCharacters(stored.content);
  const lasting = known.find((copy) => (expiryOf(copy) ?? Infinity) > (expiryOf(stored) ?? Infinity));
  const overtaken = target?.overtaken;
  return sentences(
    masked > 0 &&
      `${masked === 1 ? 'A credential was' : `${masked} credentials were`} stored as ${secretMask}. Remember where a secret is kept, not its value.`,
    overtaken !== undefined &&
      `That memory was corrected already, by ${overtaken.id}: ${quoted(overtaken)}. ${overtaken.id === target!.id ? 'Yours replaces that correction; if that is wrong, forget yours.' : 'That correction has other tags, and stays beside yours.'}`,
    target?.older.tags.includes(pinnedTag) === true && aboutPin(stored, askedTags),
    searchable < length &&
      `Only the first ${searchable} of ${length} characters are searchable. Remember the rest in shorter parts.`,
    lasting !== undefined &&
      `The copy ${lasting.id} outlasts this one. To let the text expire, forget that copy, then remember it again.`,
  );
}

function aboutPin({ tags }: Copy, askedTags: readonly string[]): string | false {
  if (!tags.includes(pinnedTag)) return 'It is no longer pinned.';
  const wasAdded = askedTags.length > 0 && !askedTags.includes(pinnedTag);
  return wasAdded && 'It stays pinned. To unpin it, supersede this version with the same text and your tags.';
}

/** @param returned The earlier version that counts again. */
export function warningOfKept(
  kept: readonly Copy[],
  isComplete: boolean,
  returned: Copy | undefined,
): string | undefined {
  const tags = [...new Set(kept.flatMap((copy) => copy.tags))].slice(0, namedMax);
  return sentences(
    returned !== undefined &&
      `Its earlier version ${returned.id} counts again: ${quoted(returned)}. Correct or forget that if it is outdated.`,
    kept.length > 0 &&
      `The text stays ${projectIdOf(kept[0]!) === undefined ? 'under other tags' : 'in another project or under other tags'}. To delete it there too, forget ${kept[0]!.id} with the tags ${JSON.stringify(tags)}.`,
    !isComplete && 'Not all memories could be searched for copies. Recall the text to check.',
  );
}

export function warningOfMentions(exchanges: readonly Copy[]): string | false {
  const ids = exchanges.slice(0, namedMax).map(({ id }) => id);
  const more = exchanges.length > namedMax ? ` and ${exchanges.length - namedMax} more` : '';
  return (
    ids.length > 0 &&
    `Chats with similar words stay: ${ids.join(', ')}${more}. They may be about other things. If the user wants every mention gone, read each with list_memories, and forget it by its id.`
  );
}

export const aboutPresentVersion = (present: Copy): string =>
  `Its key has a later value, ${present.id}: ${quoted(present)}. Use that id if you mean this value too.`;

const quoted = ({ content }: Copy): string => JSON.stringify(shorten(maskedPart(content, 0, 1_000), 300));

export const sentences = (...all: readonly (string | false | undefined)[]): string | undefined =>
  all.filter(Boolean).join(' ') || undefined;

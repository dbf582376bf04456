/** Tells an agent where a write has less effect than it would expect. */
import { shorten } from '@engram/kernel/internal/core';
import { pinnedTag } from '@engram/memory/internal/choices';
import type * as Core from '@engram/memory/internal/core';
import type { Project } from '../origins.js';
import type { Copy } from '../repeats/copies.js';
import { maskedPart, secretMask } from '../secrets/index.js';
import type { Where } from './tool-call.js';

/** The ids of one call of `forget`. */
export const forgottenAtOnceMax = 50;

export const foreignWarning =
  'The memory to supersede is of another project, and still holds there. Yours was stored as a new one.';

export const unusedProjectWarning =
  '`project` has an effect only with `supersedes`. The memory was not stored in that project.';

/** For a client that has folders and has not named them. */
export function warningWithoutRoots(project: Project | undefined): string {
  const outcome =
    project === undefined
      ? 'the memory belongs to no project, and agents in every project can recall it'
      : `the project is ${project.name}, in which it has started Engram`;
  return `The client has not named its folders, so ${outcome}.`;
}

/** @param known The earlier copies of its text. */
export function warningAbout(
  stored: Copy,
  askedTags: readonly string[],
  known: readonly Copy[],
  older: Copy | undefined,
  masked: number,
  { expiryOf }: Pick<typeof Core, 'expiryOf'>,
): string | undefined {
  const lasting = known.find((copy) => (expiryOf(copy) ?? Infinity) > (expiryOf(stored) ?? Infinity));
  return sentences(
    masked > 0 &&
      `${masked === 1 ? 'A credential was' : `${masked} credentials were`} stored as ${secretMask}. Remember where a secret is kept, not its value.`,
    older?.tags.includes(pinnedTag) === true && aboutPin(stored, askedTags),
    lasting !== undefined &&
      `The copy ${lasting.id} outlasts this one, so the text is recalled after this one has expired.`,
  );
}

function aboutPin({ tags }: Copy, askedTags: readonly string[]): string | false {
  if (!tags.includes(pinnedTag)) return 'It is no longer pinned.';
  const wasAdded = askedTags.length > 0 && !askedTags.includes(pinnedTag);
  return wasAdded && 'It stays pinned. To unpin it, supersede this version with the same text and your tags.';
}

/** Names no text, because the agent may not read it. */
export function warningOfSpared({ length }: readonly Copy[]): string | false {
  return length > 0 && 'An earlier version belongs to another project. It stays, and may count again there.';
}

/**
 * @param what What the memories have, such as "the same text".
 * @param offered Those of them that are safe to forget.
 */
export function warningOfCopies(
  what: string,
  copies: readonly Copy[],
  offered: readonly Copy[],
  where: Where,
): string | false {
  if (offered.length === 0) return warningOfLookalikes(what, copies);
  const [id, ...also] = offered.slice(0, forgottenAtOnceMax).map((memory) => memory.id);
  const call = JSON.stringify({ id, ...(also.length > 0 && { also }), ...where });
  const rest = offered.length > forgottenAtOnceMax ? ', whose result names the rest' : '';
  return `${warningOfLookalikes(what, copies)} To end those that an agent has remembered here, call forget with ${call}${rest}.`;
}

/** Offers no call, because agents make the calls that they are offered. */
export function warningOfLookalikes(what: string, { length }: readonly Copy[]): string | false {
  if (length === 0) return false;
  const subject = length === 1 ? `1 memory with ${what} stays` : `${length} memories with ${what} stay`;
  return `${subject}, and may be about something else.`;
}

export function warningOfMentions(exchanges: readonly Copy[]): string | false {
  const ids = exchanges.slice(0, forgottenAtOnceMax).map(({ id }) => id);
  if (ids.length < exchanges.length) ids.push(`and ${exchanges.length - ids.length} more`);
  return (
    exchanges.length > 0 &&
    `Chats with similar words stay: ${ids.join(', ')}. They may be about other things; list_memories shows each.`
  );
}

export const aboutPresentVersion = (present: Copy): string =>
  `Its key has a later value, ${present.id}: ${quoted(present)}. Use that id if you mean this value too.`;

const quoted = ({ content }: Copy): string => JSON.stringify(shorten(maskedStart(content), 300));

export const maskedStart = (content: string): string => maskedPart(content, 0, 1_000);

export const sentences = (...all: readonly (string | false | undefined)[]): string | undefined =>
  all.filter(Boolean).join(' ') || undefined;

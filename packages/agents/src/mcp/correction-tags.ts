import { pinnedTag } from '@engram/memory/internal/choices';
import { inheritedTags } from '../corrections.js';
import { textKey, type Copy } from '../repeats/copies.js';
import type { Statement } from '../repeats/statements.js';

export const tagsMax = 64;

/**
 * Agents tag a new text by its subject, and do not mean to unpin it by that. They do if they change nothing but the tags.
 *
 * @param named The version that the agent has seen.
 * @param older The version that is replaced.
 */
export function correctionTags(
  { content, tags = [] }: Statement,
  named: Copy,
  older: Copy,
  expires: boolean,
): string[] {
  const inherited = inheritedTags(older.tags, expires);
  if (tags.length === 0) return inherited;
  const unpins = named.tags.includes(pinnedTag) && textKey(content) === textKey(named.content);
  const lacksPin = inherited.includes(pinnedTag) && !tags.includes(pinnedTag);
  return lacksPin && !unpins && tags.length < tagsMax ? [...tags, pinnedTag] : [...tags];
}

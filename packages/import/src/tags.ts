import { memoryLimits, pinnedTag } from '@engram/memory/internal/core';
import { personal } from '@engram/agents/origins';
import { isText, remark, type Entry } from './entries.js';

/** The tags that a memory can have. One that it cannot have is reported, and does not cost the memory. */
export function* fittingTags(place: string, candidates: readonly unknown[]): Generator<Entry, readonly string[]> {
  const { tagsMax, tagBytesMax } = memoryLimits;
  const all = [...new Set(candidates)].filter((tag): tag is string => typeof tag === 'string' && tag !== '');
  const tags = all.filter((tag) => Buffer.byteLength(tag) <= tagBytesMax).slice(0, tagsMax);
  if (tags.length < all.length)
    yield remark(`tags were left out: a memory has up to ${tagsMax}, of up to ${tagBytesMax} bytes each`, place);
  return tags;
}

/**
 * Tags that are not from a field named exactly `tags` are another product's labels. Filters find them, but they have no effect.
 *
 * @param own Those of `all` that are from that field.
 */
export function* withoutEffects(
  place: string,
  all: readonly string[],
  own: readonly string[],
): Generator<Entry, { readonly tags: readonly string[]; readonly labels: readonly string[] }> {
  const labels = all.filter((tag) => !own.includes(tag));
  const withheld: readonly string[] = labels.filter((label) => label === pinnedTag || label === personal);
  for (const label of withheld)
    yield remark(`the label ${label} is kept, but not as a tag; only a field named tags gives it its effect`, place);
  return { tags: all.filter((tag) => !withheld.includes(tag)), labels };
}

/** A list, or one text such as `a, b`, `a|b`, `#a #b` or `['a', 'b']`. */
export function splitTags(value: unknown): readonly string[] {
  if (Array.isArray(value)) return value.filter(isText);
  if (!isText(value)) return [];
  const list = /^\[(.*)\]$/s.exec(value.trim())?.[1];
  const quoted = list?.match(/"(?:[^"\\]|\\.)*"|'[^']*'/g);
  if (quoted) return quoted.map(unquote);
  return (list ?? value)
    .split(/[,;|\n]/)
    .flatMap((tag) => hashtagsIn(tag.trim()))
    .filter(isText);
}

/** The text itself, unless each of its words is a hashtag. A number such as `#12` keeps its sign. */
function hashtagsIn(text: string): readonly string[] {
  const words = text.split(/\s+/);
  return words.every((word) => /^#./.test(word)) ? words.map((word) => word.replace(/^#(?=\p{L})/u, '')) : [text];
}

function unquote(text: string): string {
  try {
    return JSON.parse(text) as string;
  } catch {
    return text.slice(1, -1);
  }
}

import { memoryLimits, pinnedTag } from '@engram/memory/internal/core';
import { personal } from '@engram/agents/origins';
import { isObject, isText, remark, type Entry } from './entries.js';

/** The tags that a memory can have. One that it cannot have is reported, and does not cost the memory. */
export function* fittingTags(place: string, candidates: readonly unknown[]): Generator<Entry, readonly string[]> {
  const { tagsMax, tagBytesMax } = memoryLimits;
  const all = [...new Set(candidates)].filter((tag): tag is string => typeof tag === 'string' && tag !== '');
  const tags = all.filter((tag) => Buffer.byteLength(tag) <= tagBytesMax).slice(0, tagsMax);
  if (tags.length < all.length)
    yield remark(`tags were left out: a memory has up to ${tagsMax}, of up to ${tagBytesMax} bytes each`, place);
  return tags;
}

/** These show a memory to every session. In a file, they may as well sort a list of things to do. */
export const isSessionTag = (tag: unknown): boolean => tag === pinnedTag || tag === personal;

/**
 * Tags that are not from a field named exactly `tags` are another product's labels. Filters find them, but they have no effect.
 *
 * @param own Those of `all` that are no labels.
 */
export function* withoutEffects(
  place: string,
  all: readonly string[],
  own: readonly string[],
): Generator<Entry, { readonly tags: readonly string[]; readonly labels: readonly string[] }> {
  const labels = all.filter((tag) => !own.includes(tag));
  const withheld = labels.filter(isSessionTag);
  for (const label of withheld)
    yield remark(`${label} is kept as a label; only \`engram store\` and exports set that tag`, place);
  return { tags: all.filter((tag) => !withheld.includes(tag)), labels };
}

/** Like `splitTags`, for a field that is kept nowhere else. */
export function* tagsIn(place: string, name: string, value: unknown): Generator<Entry, readonly string[]> {
  const isOther = (each: unknown): boolean => isObject(each) || Array.isArray(each) || typeof each === 'number';
  const hasUnquoted = isText(value) && quotedIn(value) !== undefined && /[\p{L}\d]/u.test(value.replace(quotedTag, ''));
  if (hasUnquoted || [value].flat().some(isOther))
    yield remark(`a value of ${name} that is not a plain text was left out`, place);
  return splitTags(value);
}

/** A list, or one text such as `a, b`, `a|b`, `#a #b` or `['a', 'b']`. */
export function splitTags(value: unknown): readonly string[] {
  if (Array.isArray(value)) return value.filter(isText);
  if (!isText(value)) return [];
  const quoted = quotedIn(value);
  if (quoted) return quoted.map(unquote);
  return (listIn(value) ?? value)
    .split(/[,;|\n]/)
    .flatMap((tag) => hashtagsIn(tag.trim()))
    .filter(isText);
}

const quotedTag = /"(?:[^"\\]|\\.)*"|'[^']*'/g;
const listIn = (text: string): string | undefined => /^\[(.*)\]$/s.exec(text.trim())?.[1];
const quotedIn = (text: string): string[] | undefined => listIn(text)?.match(quotedTag) ?? undefined;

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

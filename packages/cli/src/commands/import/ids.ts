/**
 * Ids for memories that come without one. They are hashes, so that a second import finds the first one's memories.
 * They are stored data: a change here stores every imported file again. The space is in no hash, because ids are
 * unique per space only.
 */
import { createHash } from 'node:crypto';
import { parseRfc3339 } from '@engram/kernel';
import { isObject, type Fields } from './entries.js';

export const defaultConfidence = 0.7;

/** The hash of a record as it is spelled. Engram 0.1 stored every record under it. */
export function literalIdOf({ memory_space: _space, ...fields }: Fields): string {
  return hash('line', fields);
}

/**
 * The same for any order of keys, any spelling of the time, and with or without default values. It is the literal id
 * of the plainest spelling. Memories with a vector have their own prefix, because `earlier-ids.ts` computes each
 * `line-` id again from a list without vectors.
 */
export function recordIdOf({ content, tags, confidence, embedding, when, metadata }: Fields): string {
  const whenMs = typeof when === 'string' ? parseRfc3339(when) : undefined;
  return hash(embedding === undefined ? 'line' : 'vector', {
    content,
    tags: Array.isArray(tags) && tags.length === 0 ? undefined : tags,
    confidence: confidence === defaultConfidence ? undefined : confidence,
    embedding,
    when: whenMs === undefined ? when : new Date(whenMs).toISOString(),
    metadata: isObject(metadata) && Object.keys(metadata).length === 0 ? undefined : sortKeys(metadata),
  });
}

/** A memory of mem0 is its id there and its text. Without an id, it is its text, its owners and its metadata. */
export function mem0IdOf(content: unknown, { mem0, ...metadata }: Fields): string {
  const own = isObject(mem0) ? mem0 : {};
  if (own['id'] !== undefined) return hash('mem0', [plain(String(content)), own['id']]);
  const owners = ['user', 'agent', 'run'].map((owner) => own[`${owner}_id`] ?? own[`${owner}Id`]);
  const others = Object.entries(metadata).filter(([key]) => !key.startsWith('engram.'));
  return hash('mem0', [plain(String(content)), owners, sortKeys(Object.fromEntries(others))]);
}

/** A row of a table, in any order of columns and tags, whenever it was last updated. */
export function rowIdOf({ content, tags, when, metadata }: Fields): string {
  const columns = Object.entries(isObject(metadata) ? metadata : {})
    .map(([name, value]) => [name.toLowerCase().replace(/[\s_-]/g, ''), value] as const)
    .filter(([name]) => !/^(last)?(updated|modified|edited)/.test(name));
  const sortedTags = Array.isArray(tags) ? tags.toSorted() : [];
  return hash('row', [plain(String(content)), sortedTags, when, sortKeys(Object.fromEntries(columns))]);
}

/** A note is its text below its headings, in its project. The file is left out, so that it can be renamed or copied. */
export function noteIdOf(headings: string, text: string, project: string | undefined): string {
  return hash('note', [plain(headings), unnumbered(text), ...(project === undefined ? [] : [plain(project)])]);
}

/** A note without what changes when it is moved or wrapped again: its headings, its number and its white space. */
export function noteTextOf({ content, metadata }: { readonly content?: unknown; readonly metadata?: unknown }): string {
  const headings = isObject(metadata) ? metadata['headings'] : undefined;
  return unnumbered(String(content).slice(typeof headings === 'string' ? headings.length + 1 : 0));
}

function unnumbered(text: string): string {
  return plain(text).replace(/^\d+\. /, '');
}

function plain(text: string): string {
  return text.normalize('NFC').replace(/\s+/g, ' ').trim();
}

function hash(prefix: string, value: unknown): string {
  return `${prefix}-${createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 32)}`;
}

function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (!isObject(value)) return value;
  const keys = Object.keys(value).sort();
  return Object.fromEntries(keys.map((key) => [key, sortKeys(value[key])]));
}

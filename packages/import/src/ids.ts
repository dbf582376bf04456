/**
 * Ids for memories that come without one. They are hashes, so that a second import finds the first one's memories.
 * They are stored data: a change here stores every imported file again. The space is in no hash, because ids are
 * unique per space only.
 */
import { parseRfc3339 } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { originKeys } from '@engram/agents/origins';
import { isObject, type Fields } from './entries.js';
import { digest } from '@engram/common/digest';

export const defaultConfidence = 0.7;

/** What an import adds to the metadata of a record. It is in no id, because a file may be imported again from elsewhere. */
export const recordedKeys: readonly string[] = [originKeys.within, originKeys.labels, originKeys.file];

export function withoutRecorded(metadata: Fields = {}): Fields {
  return Object.fromEntries(Object.entries(metadata).filter(([key]) => !recordedKeys.includes(key)));
}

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

/** A note without a file is its text below its headings, in its project. Release 0.2.0 gave every note such an id. */
export function noteIdOf(headings: string, text: string, project: string | undefined): string {
  return hash('note', [plain(headings), unnumbered(text), ...(project === undefined ? [] : [plain(project)])]);
}

/**
 * The id of a note of a file is `note.PROJECT.FILE.KEY`, so that a list reads one project or one file without the rest.
 * A forgotten id cannot be used again, so a note that returns gets a generation: `.1`, `.2` and so on.
 */
export function notesPrefixOf(project: string | undefined, path?: string): string {
  return `note.${digest(project ?? '', 8)}.${path === undefined ? '' : `${digest(path, 16)}.`}`;
}

/** A note within its file. It stays when the file is renamed, and when the note is renumbered or wrapped again. */
export function noteKeyOf(context: readonly string[], text: string): string {
  return digest([context.map(plain), unnumbered(text)], 20);
}

export function withGeneration(id: string, generation: number): string {
  return generation === 0 ? id : `${id}.${generation}`;
}

/** Equal for two notes that a reader could not tell apart. The place and the project are compared separately. */
export function noteDetailsOf({ content, tags, metadata }: Fields): string {
  const own = isObject(metadata) ? metadata : {};
  const shown = Object.entries(own).filter(([key]) => !placeKeys.includes(key));
  // Release 0.6.0 made a tag of every label.
  const allTags = new Set(
    [tags, own[originKeys.labels]].flatMap((list): unknown[] => (Array.isArray(list) ? list : [])),
  );
  const otherTags = [...allTags].filter((tag) => tag !== own[originKeys.projectName]);
  return digest([String(content).normalize(), otherTags.toSorted(), sortKeys(Object.fromEntries(shown))], 20);
}

const placeKeys: readonly string[] = [metadataKeys.source, metadataKeys.supersedes, ...Object.values(originKeys)];

/** An exchange is its request at its place in a conversation, whatever comes of it. The ids of a conversation are in its order. */
export function exchangeIdOf(conversation: unknown, index: number, request: unknown): string {
  return `turn.${digest(conversation, 16)}.${String(index).padStart(6, '0')}.${digest(request, 8)}`;
}

/** The id of one of its memories. A later reading gets a generation, as a note does. */
export function exchangePartIdOf(exchangeId: string, part: number): string {
  return `${exchangeId}-${String(part).padStart(4, '0')}`;
}

/** Release 0.3.0 stored each message by itself, under this id. */
export function turnIdOf(conversation: unknown, index: number, content: string): string {
  return `turn.${digest(conversation, 16)}.${String(index).padStart(6, '0')}.${digest(plain(content), 12)}`;
}

function unnumbered(text: string): string {
  return plain(text).replace(/^\d+\. /, '');
}

function plain(text: string): string {
  return text.normalize('NFC').replace(/\s+/g, ' ').trim();
}

function hash(prefix: string, value: unknown): string {
  return `${prefix}-${digest(value, 32)}`;
}

export function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (!isObject(value)) return value;
  const keys = Object.keys(value).sort();
  return Object.fromEntries(keys.map((key) => [key, sortKeys(value[key])]));
}

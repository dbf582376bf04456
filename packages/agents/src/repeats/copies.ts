/** Tells when memories have the same text. That alone decides how they are shown and named, and never what a call changes. */
import type { Memory } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { isStoredIn, originKeys, personal, type Project } from '../origins.js';
import { statementOf } from './task-words.js';

/** The fields of a memory that decide this. */
export type Copy = Pick<Memory, 'id' | 'content' | 'tags' | 'whenMs' | 'storedAtMs' | 'metadata'>;

/** Longer texts are compared as they are: nobody types them twice, and a recall compares up to a thousand. */
const foldedCharactersMax = 8_000;

/** The capital of a sentence: that of a plain word which others follow. */
const firstCapital = /^\p{Lu}(?=[\p{Ll}\p{M}'’]+,?\s)/u;

/**
 * Equal for texts that differ only in blanks, a final full stop, the capital that begins a sentence, or the words of their tasks.
 * Any other case counts, because a plain word can be a password or the name of a variable. So does the indentation of a line.
 */
export function textKey(content: string): string {
  if (content.length > foldedCharactersMax) return content.trim();
  return statementOf(content)
    .normalize()
    .trim()
    .replace(firstCapital, (letter) => letter.toLowerCase())
    .replace(/\s{2,}|[^\S ]/g, (blanks) => (blanks.includes('\n') && !blanks.endsWith('\n') ? indentOf(blanks) : ' '))
    .replace(/(?<=[^\s.])[.。।۔]$/, '');
}

const indentOf = (blanks: string): string => blanks.slice(blanks.lastIndexOf('\n'));

type Described = Pick<Copy, 'metadata'>;

const ofEngram: readonly string[] = [...Object.values(metadataKeys), ...Object.values(originKeys)];
const ofNotes = [...ofEngram, 'headings'];

/** The entries of the metadata that an application or an imported file has set. */
export function ownMetadataOf({ metadata = {} }: Described): [string, unknown][] {
  // An import writes the headings of a note, and its corrections inherit them.
  const names = originKeys.project in metadata || originKeys.import in metadata ? ofNotes : ofEngram;
  return Object.entries(metadata).filter(([name]) => !names.includes(name) && !name.startsWith('engram.'));
}

/** Equal for memories with the same text, the same key and the same metadata of an application. */
export function copyKey(memory: Described & Pick<Copy, 'content'>): string {
  const own = ownMetadataOf(memory).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([memory.metadata?.[metadataKeys.key], own, textKey(memory.content)]);
}

/**
 * The time of an event, if its writer stated one. An import keeps the times that a clock gave to the originals, so a
 * time that differs from that of storing is not enough: a clock also gives milliseconds.
 */
export function statedMs({ whenMs, storedAtMs }: Copy): number | undefined {
  return whenMs !== storedAtMs && whenMs % 1_000 === 0 ? whenMs : undefined;
}

/** The id of the project that the memory was stored in, if that is recorded. */
export const projectIdOf = ({ metadata }: Pick<Copy, 'metadata'>): unknown => metadata?.[originKeys.project];

/** Whether a memory holds in every project. Any other tag of a pinned memory may name the project that it is meant for. */
export function isPersonal(memory: Pick<Copy, 'tags' | 'metadata'>): boolean {
  const [id, { tags }] = [projectIdOf(memory), memory];
  if (id !== undefined) return id === personal;
  return tags.includes(personal) || (tags.length === 1 && tags[0] === pinnedTag);
}

/** The same words are a separate fact in each project. The reader's `project` may have had several ids. */
export function areOfTwoProjects(a: Pick<Copy, 'metadata'>, b: Pick<Copy, 'metadata'>, project?: Project): boolean {
  if (project !== undefined && isStoredIn(project, a) && isStoredIn(project, b)) return false;
  return projectIdOf(a) !== undefined && projectIdOf(b) !== undefined && projectIdOf(a) !== projectIdOf(b);
}

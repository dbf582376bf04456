/** When memories are copies of one text, and what a correction of one of them means for the others. */
import type { Memory } from '@engram/client';
import { metadataKeys, pinnedTag } from '@engram/memory/choices';
import { earlierVersionsOf } from '../corrections.js';
import { groupBy } from '../group-by.js';
import { isStoredIn, originKeys, personal, type Project } from '../origins.js';
import { statementOf } from './task-words.js';

/** The fields of a memory that decide this. */
export type Copy = Pick<Memory, 'id' | 'content' | 'tags' | 'whenMs' | 'storedAtMs' | 'metadata'>;

export const dayMs = 86_400_000;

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

/** What an application tells its records apart by: the key and its own metadata. Empty if a memory has neither. */
export function recordOf({ metadata = {} }: Described): string {
  // An import writes the headings of a note, and its corrections inherit them.
  const names = originKeys.project in metadata || originKeys.import in metadata ? ofNotes : ofEngram;
  const own = Object.entries(metadata).filter(
    ([name]) => name === metadataKeys.key || !(names.includes(name) || name.startsWith('engram.')),
  );
  return own.length === 0 ? '' : JSON.stringify(own.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Equal for copies: one text in one record. */
export const copyKey = (memory: Described & Pick<Copy, 'content'>): string =>
  `${recordOf(memory)}\n${textKey(memory.content)}`;

/**
 * The time of an event, if its writer stated one. An import keeps the times that a clock gave to the originals, so a
 * time that differs from that of storing is not enough: a clock also gives milliseconds.
 */
export function statedMs({ whenMs, storedAtMs }: Copy): number | undefined {
  return whenMs !== storedAtMs && whenMs % 1_000 === 0 ? whenMs : undefined;
}

/** The copies of a text, by the events that they tell of. They are one group unless they state different times. */
export function byEvent<Item>(items: readonly Item[], copyOf: (item: Item) => Copy): Item[][] {
  const events = groupBy(items, (item) => statedMs(copyOf(item)));
  return events.filter(([first]) => statedMs(copyOf(first!)) !== undefined).length > 1 ? events : [[...items]];
}

/** A tag can name a project or a user, for whom the same words are a separate fact. */
export function hasOnlyTags({ tags }: Copy, allowed: readonly string[]): boolean {
  return tags.every((tag) => tag === pinnedTag || allowed.includes(tag));
}

/** The id of the project that the memory was stored in, if that is recorded. */
export const projectIdOf = ({ metadata }: Pick<Copy, 'metadata'>): unknown => metadata?.[originKeys.project];

/** Whether a memory holds in every project. Any other tag of a pinned memory may name the project that it is meant for. */
export function isPersonal(memory: Copy): boolean {
  const [id, { tags }] = [projectIdOf(memory), memory];
  if (id !== undefined) return id === personal;
  return tags.includes(personal) || (tags.length === 1 && tags[0] === pinnedTag);
}

/** Whether `copy` is personal by its tags, and so holds beyond the one project of `other`. */
export function holdsBeyond(copy: Copy, other: Copy): boolean {
  return projectIdOf(copy) === undefined && isPersonal(copy) && projectIdOf(other) !== undefined && !isPersonal(other);
}

/** The same words are a separate fact in each project. The reader's `project` may have had several ids. */
export function areOfTwoProjects(a: Pick<Copy, 'metadata'>, b: Pick<Copy, 'metadata'>, project?: Project): boolean {
  if (project !== undefined && isStoredIn(project, a) && isStoredIn(project, b)) return false;
  return projectIdOf(a) !== undefined && projectIdOf(b) !== undefined && projectIdOf(a) !== projectIdOf(b);
}

/** A memory that supersedes another, or a later version of that. */
export interface Correction {
  readonly older: Copy;
  readonly newer: Copy;
}

/** How a copy stands to the corrections of its text. */
export interface Standing {
  /** A correction replaces it. */
  readonly isReplaced: boolean;
  /** The id of a later correction of its text, which may be meant for other tags or another event. */
  readonly correctedBy?: string;
}

export function standingOf(copy: Copy, corrections: readonly Correction[], project?: Project): Standing {
  const later = corrections.filter(
    ({ older, newer }) =>
      older.id === copy.id ||
      (isBefore(copy, newer) &&
        recordOf(copy) === recordOf(older) &&
        !areOfTwoProjects(copy, older, project) &&
        (!holdsBeyond(copy, older) || isPersonal(newer))),
  );
  const replacing = later.find(
    ({ older, newer }) =>
      older.id === copy.id || (hasOnlyTags(copy, newer.tags) && byEvent([copy, older], (each) => each).length === 1),
  );
  const correction = replacing ?? later[0];
  return { isReplaced: replacing !== undefined, ...(correction && { correctedBy: correction.newer.id }) };
}

/** The ids of those memories that a correction among them replaces, itself or as a copy. */
export function replacedAmong(memories: readonly Copy[], project?: Project): string[] {
  return groupBy(memories, copyKey).flatMap((copies) => {
    const corrections = copies.flatMap((older) =>
      memories
        .filter(({ metadata }) => earlierVersionsOf(metadata).includes(older.id))
        .map((newer) => ({ older, newer })),
    );
    return copies.filter((copy) => standingOf(copy, corrections, project).isReplaced).map(({ id }) => id);
  });
}

/** A text that is stated again after its correction counts again. An old note that is imported after it does not. */
function isBefore(copy: Copy, correction: Copy): boolean {
  if (copy.id === correction.id) return false;
  const correctedMs = Math.min(correction.whenMs, correction.storedAtMs);
  // A date stands for the whole day.
  const untilMs = copy.whenMs + (copy.whenMs % dayMs === 0 ? dayMs : 0);
  if (untilMs < correctedMs && copy.metadata?.[metadataKeys.supersedes] === undefined) return true;
  return copy.storedAtMs === correction.storedAtMs ? copy.id < correction.id : copy.storedAtMs < correction.storedAtMs;
}

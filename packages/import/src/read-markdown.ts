/** Markdown notes. Their folders, their file's name, their headings and their status go in front of the text, because recall does not search metadata. */
import { textStart } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { originKeys } from '@engram/agents/origins';
import { lastingEffectsOf } from './effects.js';
import { isText, remark, type Entry, type Fields } from './entries.js';
import { keyOfColumn } from './fitting-fields.js';
import { partsOf, type MarkdownPart } from './front-matter.js';
import { noteIdOf, noteKeyOf } from './ids.js';
import { joinLines } from './line-faults.js';
import { withoutDataInNotes } from './machine-data.js';
import { notesOf, type Note } from './markdown-notes.js';
import {
  dayIn,
  folderLabelOf,
  propertiesText,
  statedDateIn,
  statusOf,
  stemOf,
  subjectOf,
  withoutBookkeeping,
} from './note-properties.js';
import { split } from './split-text.js';
import { fittingTags, isSessionTag, tagsIn, withoutEffects } from './tags.js';
import type { Text } from './text.js';
import { localOf, readTime, type Time } from './times.js';

export interface NotesOrigin {
  /** Undefined for standard input. */
  readonly source?: string;
  /** Becomes a tag. */
  readonly project?: string | undefined;
  /** Those around the file, outermost first. */
  readonly folders?: readonly string[];
  /** Goes in front of each place, to tell the files of a folder apart. */
  readonly shown?: string;
}

/** A `source` in the front matter says where the author has it from; the memory's source is the file. */
const ownKeys: readonly string[] = [
  metadataKeys.source,
  metadataKeys.earlierVersions,
  'headings',
  ...Object.values(originKeys),
];

const unclearProperty = 'a date in front matter is not clear, so it is only kept in the metadata';
const unclearLine = 'the date under a title is not clear, so it does not date the notes; write it like 2024-03-05';

/** Yields a `FileNote` for each note of a file, and a `Draft` for each note of standard input. */
export async function* readMarkdown(text: Text, origin: NotesOrigin): AsyncGenerator<Entry> {
  const prefix = origin.shown === undefined ? '' : `${origin.shown}, `;
  let isEmpty = true;
  const markdown = yield* joinLines(await text.whole(), prefix);
  for (const part of partsOf(yield* withoutDataInNotes(markdown, prefix)))
    for (const entry of readPart(part, origin, prefix)) {
      isEmpty &&= entry.kind === 'remark';
      yield entry;
    }
  if (isEmpty && origin.shown !== undefined) yield { kind: 'empty-file', place: origin.shown };
}

function* readPart(
  part: MarkdownPart,
  { source, project, folders = [] }: NotesOrigin,
  prefix: string,
): Generator<Entry> {
  const { matter, linesBefore } = part;
  const { body, lines } = withoutBookkeeping(part.body);
  const lineOf = (line: number): number => lines?.[line - 1] ?? line;
  const placeOf = (line: number): string => `${prefix}line ${linesBefore + lineOf(line)}`;
  const { description, tags: ownTags, categories, ...others } = matter;
  const ofProject = project === undefined ? [] : [project];
  const given = yield* tagsIn(placeOf(0), 'tags', ownTags);
  const labelled = yield* tagsIn(placeOf(0), 'categories', categories);
  const all = yield* fittingTags(placeOf(0), [...ofProject, ...given, ...labelled]);
  const own = [...ofProject, ...given.filter((tag) => !isSessionTag(tag))];
  const { tags, labels } = yield* withoutEffects(placeOf(0), all, own);
  const stem = source === undefined ? undefined : stemOf(source);
  const date = [matter['date'], matter['created'], matter['created_at']].find(isText);
  const time =
    (yield* timeOf(date, unclearProperty, placeOf(0))) ??
    dayIn(stem ?? '') ??
    (yield* timeOf(statedDateIn(body), unclearLine, placeOf(1)));
  const when = time && localOf(time);
  const kept = Object.entries({ ...others, ...(!isText(description) && { description }) })
    .filter(([, value]) => value !== '' && value !== undefined && value !== null)
    .map(([key, value]) => [ownKeys.includes(key) ? `front_matter_${key}` : keyOfColumn(key), value]);
  // The tags of a note from standard input could assign it to a project, and those of a file's note could not.
  if (tags.length < all.length || (source === undefined && labels.length > 0)) kept.push([originKeys.labels, labels]);
  if (source !== undefined)
    for (const effect of lastingEffectsOf({ metadata: Object.fromEntries(kept) })) yield remark(effect, placeOf(1));

  const notes: Note[] = [];
  for (const note of notesOf(body))
    if ('leftOut' in note) yield remark(`${note.leftOut} was left out`, placeOf(note.line));
    else notes.push(note);
  const title = [matter['title'], matter['name']].find(isText);
  const heading = /^\s*# +(.+)/.exec(body)?.[1]?.trim();
  const subject = stem && subjectOf(stem, [title, heading].filter(isText).join(' '));
  const folder = folderLabelOf(folders);
  const status = statusOf(matter, notes);
  const about = [description, part.isExported ? '' : propertiesText(matter)].filter(isText);
  // A file that has only a title or tags still says that its subject exists.
  if (notes.length + about.length === 0 && Object.keys(matter).length > 0)
    about.push(...[title ?? heading ?? subject].filter(isText));
  // Release 0.2.0 named the file only in a folder, and only if it had no title.
  const earlierTitles = [title, ...(title === undefined && stem && !/^# /m.test(body) ? [stem] : [])];
  // It also kept the bookkeeping.
  let written: ReadonlyMap<number, Note> | undefined;
  const asWritten = (note: Note): Note | undefined => {
    written ??= new Map([...notesOf(part.body)].flatMap((each) => ('text' in each ? [[each.line, each]] : [])));
    return written.get(lineOf(note.line));
  };

  for (const note of [...about.map((text): Note => ({ line: 0, context: [], text })), ...notes]) {
    const isAbout = note.line === 0;
    const titles = [subject, title ?? (isAbout ? heading : undefined)].filter((each) => each !== note.text);
    const headings = headingsOf([folder, ...titles], note.context);
    const isMarked = status !== undefined && !note.text.includes(status);
    const label = isMarked ? `${headings} (status: ${status})`.trimStart() : headings;
    const metadata = {
      ...(Object.fromEntries(kept) as Fields),
      ...(source !== undefined && { [metadataKeys.source]: source }),
      ...(headings !== '' && { headings }),
    };
    for (const text of split(note.text)) {
      const content = label === '' ? text : `${label}:${/^(```|~~~| {4})/.test(text) ? '\n' : ' '}${text}`;
      const found = { place: placeOf(note.line), fields: { content, tags, ...(when && { when }), metadata } };
      const identity = text === note.text ? (note.written ?? text) : text;
      const earlierIds = (): string[] => {
        const earlier: Omit<Note, 'line'> = (lines && text === note.text && asWritten(note)) || {
          context: note.context,
          text: identity,
        };
        return earlierTitles.map((each) =>
          noteIdOf(headingsOf([each], earlier.context), earlier.written ?? earlier.text, project),
        );
      };
      yield source === undefined
        ? { kind: 'draft', ...found, id: earlierIds()[0], isDerived: true, utcTimes: { when: time?.iso } }
        : { kind: 'note', ...found, time, key: noteKeyOf(note.context, identity), earlierIds };
    }
  }
}

function* timeOf(date: string | undefined, unclear: string, place: string): Generator<Entry, Time | undefined> {
  const time = readTime(date);
  if (date !== undefined && time.kind !== 'time') yield remark(unclear, place);
  if (time.kind === 'time' && time.assumption !== undefined) yield remark(time.assumption, place);
  return time.kind === 'time' ? time : undefined;
}

function headingsOf(titles: readonly (string | undefined)[], context: readonly string[]): string {
  return [...new Set([...titles.map((title) => title && textStart(title, 120)), ...context])]
    .filter(isText)
    .join(' > ');
}

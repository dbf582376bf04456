/** Markdown notes. Their headings go in front of the text, because recall does not search metadata. */
import { textStart } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { isText, remark, type Draft, type Entry, type Fields } from './entries.js';
import { partsOf, type MarkdownPart } from './front-matter.js';
import { noteIdOf } from './ids.js';
import { joinLines } from './line-faults.js';
import { notesOf, type LeftOut, type Note } from './markdown-notes.js';
import { fittingTags, splitTags } from './tags.js';
import type { Text } from './text.js';
import { readTime, zoneAssumed } from './times.js';

export interface NotesOrigin {
  /** Undefined for standard input. */
  readonly source?: string;
  /** Becomes a tag, by which `engram remind` finds the notes. */
  readonly project?: string;
  /** Goes in front of each place, to tell the files of a folder apart. */
  readonly prefix?: string;
  /** The context of a file without a title. */
  readonly subject?: string | undefined;
}

/** A longer note is split. Recall then finds each of its words, and returns the part that has it. */
const noteCharactersMax = 8_000;

export async function* readMarkdown(text: Text, origin: NotesOrigin): AsyncGenerator<Entry> {
  const { source, prefix = '' } = origin;
  const drafts: Draft[] = [];
  for (const part of partsOf(yield* joinLines(await text.whole(), prefix)))
    for (const entry of readPart(part, origin))
      if (entry.kind === 'draft' && source !== undefined) drafts.push(entry);
      else yield entry;
  if (source !== undefined) yield { kind: 'notes-file', source, drafts };
}

function* readPart({ matter, linesBefore, body }: MarkdownPart, origin: NotesOrigin): Generator<Entry> {
  const placeOf = (line: number): string => `${origin.prefix ?? ''}line ${linesBefore + line}`;
  const { description, tags: ownTags, categories, ...others } = matter;
  const title = [matter['title'], matter['name'], /^# /m.test(body) ? undefined : origin.subject].find(isText);
  const tags = yield* fittingTags(placeOf(0), [origin.project, ...splitTags(ownTags), ...splitTags(categories)]);
  const date = [matter['date'], matter['created'], matter['created_at']].find(isText);
  const time = readTime(date);
  if (date !== undefined && time.kind !== 'time')
    yield remark('a date in front matter is not clear, so it is only kept in the metadata', placeOf(0));
  if (time.kind === 'time' && time.has === 'clock') yield remark(zoneAssumed, placeOf(0));
  // A `source` in the front matter says where the author has it from; the memory's source is the file.
  const kept = Object.entries({ ...others, ...(!isText(description) && { description }) })
    .filter(([, value]) => value !== '' && value !== undefined && value !== null)
    .map(([key, value]) => [key === metadataKeys.source || key === 'headings' ? `front_matter_${key}` : key, value]);
  const summary: readonly (Note | LeftOut)[] = isText(description) ? [{ line: 0, context: [], text: description }] : [];
  for (const note of [...summary, ...notesOf(body)]) {
    const place = placeOf(note.line);
    if ('leftOut' in note) {
      yield remark(`${note.leftOut} was left out`, place);
      continue;
    }
    const path = [...new Set([title && textStart(title, 120), ...note.context])].filter(isText);
    const headings = path.join(' > ');
    const metadata = {
      ...(Object.fromEntries(kept) as Fields),
      ...(origin.source !== undefined && { [metadataKeys.source]: origin.source }),
      ...(headings !== '' && { headings }),
    };
    for (const text of split(note.text)) {
      const content = headings === '' ? text : `${headings}:${/^(```|~~~| {4})/.test(text) ? '\n' : ' '}${text}`;
      const fields = { content, tags, ...(time.kind === 'time' && { when: time.iso }), metadata };
      yield { kind: 'draft', place, fields, id: noteIdOf(headings, text, origin.project), isDerived: true };
    }
  }
}

/** Cuts after a line, or else after a sentence or a word. */
function* split(text: string): Generator<string> {
  let rest = text;
  while (rest.length > noteCharactersMax) {
    const start = textStart(rest, noteCharactersMax);
    const ends = ['\n', '. ', '。', ' '].map((end) => start.lastIndexOf(end) + 1);
    const cut = ends.find((end) => end > noteCharactersMax / 2) ?? start.length;
    if (isText(rest.slice(0, cut))) yield rest.slice(0, cut).trimEnd();
    rest = rest.slice(cut);
  }
  if (isText(rest)) yield rest;
}

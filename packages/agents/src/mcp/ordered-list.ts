/**
 * A list in which the notes of a file are in their order. A node lists by id, which keeps the notes of a file together but
 * does not order them, so each file is read whole and sorted here.
 */
// The page bundles this file, and has the client's error already.
import { EngramError } from '@engram/client';
import { groupBy } from '@engram/common/group-by';
import { filePrefixIn, originKeys } from '../origins.js';
import type { Copy } from '../repeats/copies.js';

interface Page {
  readonly memories: readonly Copy[];
  readonly superseded?: readonly string[] | undefined;
  readonly next?: string | undefined;
  readonly partial?: boolean;
}

type OrderedPage = Page & { readonly superseded: readonly string[] };

/** A page of a space by id, with any filters. */
type List = (range: { readonly limit: number; readonly after?: string }) => Promise<Page>;

export interface Range {
  readonly limit: number;
  /** The last memory of the page before. */
  readonly after: string | undefined;
  /** Without `after`, the page begins with the section of this note. */
  readonly around: string | undefined;
}

/** Each page reads its file again. A longer one is listed by id. */
const fileNotesMax = 10_000;
const notesBefore = 2;

export async function listInOrder(list: List, { limit, after, around }: Range): Promise<OrderedPage> {
  if (around !== undefined && after === undefined) return listAround(list, around, limit);
  const { read, pageOf } = paging(list, limit);
  const prefix = after === undefined ? undefined : filePrefixIn(after);
  const file = prefix === undefined ? undefined : await fileOf(read, prefix);
  // If a sync has removed the note of the cursor, its file begins again.
  const rest = file?.slice(file.findIndex(({ id }) => id === after) + 1) ?? [];
  if (rest.length > limit || (around !== undefined && file !== undefined)) return pageOf(rest);
  const from = file === undefined ? after : endOf(prefix!);
  const page = await read({ limit, ...(from !== undefined && { after: from }) });
  const runs = groupBy(page.memories, ({ id }) => filePrefixIn(id) ?? id).map(inOrder);
  // The page may end in the middle of a file. Unless that is too long, the cursor then goes behind it.
  const open = page.next === undefined ? undefined : filePrefixIn(page.next);
  if (open === undefined) return pageOf([...rest, ...runs.flat()], page.next);
  const whole = open === prefix ? undefined : await fileOf(read, open);
  const before = runs.flat().filter(({ id }) => !id.startsWith(open));
  const last = whole ?? page.memories.filter(({ id }) => id.startsWith(open));
  return pageOf([...rest, ...before, ...last], whole === undefined ? page.next : endOf(open));
}

/** The page that begins with the section of a note. */
export async function listAround(list: List, around: string, limit: number): Promise<OrderedPage> {
  const { read, pageOf } = paging(list, limit);
  const prefix = filePrefixIn(around);
  const file = prefix === undefined ? undefined : await fileOf(read, prefix);
  const at = file?.findIndex(({ id }) => id === around) ?? -1;
  if (at === -1) throw notInFile(around);
  return pageOf(file!.slice(sectionStart(file!, at, limit)));
}

/** A page has the marks of all the reads that it is made of. */
function paging(
  list: List,
  limit: number,
): { read: List; pageOf: (all: readonly Copy[], next?: string) => OrderedPage } {
  const superseded: string[] = [];
  let partial = false;
  const read: List = async (range) => {
    const page = await list(range);
    superseded.push(...(page.superseded ?? []));
    partial ||= page.partial === true;
    return page;
  };
  const pageOf = (all: readonly Copy[], next?: string) => {
    const memories = all.slice(0, limit);
    return { memories, superseded, partial, next: all.length > limit ? memories.at(-1)!.id : next };
  };
  return { read, pageOf };
}

/** Undefined if it is too long. */
async function fileOf(read: List, prefix: string): Promise<Copy[] | undefined> {
  const notes: Copy[] = [];
  for (let after: string | undefined = prefix, limit = 50; after?.startsWith(prefix); limit = 1_000) {
    const { memories, next } = await read({ limit, after });
    if (notes.push(...memories.filter(({ id }) => id.startsWith(prefix))) > fileNotesMax) return undefined;
    after = next;
  }
  return inOrder(notes);
}

/** A cursor behind all ids with the prefix, which is of no file itself. */
const endOf = (prefix: string): string => `${prefix.slice(0, -1)}z`;

/** Messages have no position, because their ids are in order. */
function inOrder(notes: readonly Copy[]): Copy[] {
  const positionOf = ({ metadata }: Copy): number => Number(metadata?.[originKeys.position] ?? 0);
  return notes.toSorted((a, b) => positionOf(a) - positionOf(b));
}

/** The first note below the same headings, or at least a few notes earlier, but so that the page has the note. */
function sectionStart(file: readonly Copy[], at: number, limit: number): number {
  const headings = file[at]!.metadata?.['headings'];
  const isInSection = ({ metadata }: Copy): boolean =>
    headings !== undefined && `${metadata?.['headings'] as string} > `.startsWith(`${headings as string} > `);
  const start = file.slice(0, at).findLastIndex((note) => !isInSection(note)) + 1;
  const wanted = Math.min(start, headings === undefined || start === at ? at - notesBefore : start);
  return Math.max(0, at - wanted < limit ? wanted : at - Math.floor(limit / 2));
}

function notInFile(id: string): EngramError {
  return new EngramError('invalid_argument', `${id} is no note of an imported file that can be read in order`, {
    hint: 'Take the id of a hit with a source, and leave out filters. For other memories, use after and before with their time.',
  });
}

/** The mark in the id of a [statement](./statements.ts). */

/** Stored data. A mark follows the time in a ULID, and leaves 50 random bits. An event is a statement with a time. */
export const marks = { fact: 'FACT00', event: 'EVENT0' } as const;
const markStart = 10;
const markEnd = markStart + marks.fact.length;

/** An id that a node or a client has made. Any other was chosen by the writer, and may say what the memory is about. */
export const isGeneratedId = (id: string): boolean => /^[0-9A-HJKMNP-TV-Z]{26}$/.test(id);

export const markOf = (id: string): string | undefined =>
  isGeneratedId(id) ? id.slice(markStart, markEnd) : undefined;

export function markedId(ulid: string, { whenMs }: { readonly whenMs?: number }): string {
  const mark = whenMs === undefined ? marks.fact : marks.event;
  return ulid.slice(0, markStart) + mark + ulid.slice(markEnd);
}

export function isMarked({ id }: { readonly id: string }): boolean {
  return (id.startsWith(marks.fact, markStart) || id.startsWith(marks.event, markStart)) && isGeneratedId(id);
}

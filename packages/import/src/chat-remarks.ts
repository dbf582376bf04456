/** Names what an import of chats has left out. A report shows few notes, so all names of one sort share a note. */
import { shorten } from '@engram/kernel/internal/core';
import { isText, remark, type Remark } from './entries.js';

const namesMax = 12;
const kindCharactersMax = 40;

export function unknownContent(kind: unknown, place: string): Remark {
  return { ...remark('content of an unknown kind was left out, apart from any plain text', place), name: nameOf(kind) };
}

export function toolCall(tool: unknown, place: string): Remark {
  return { ...remark('the calls of these tools were left out', place), name: nameOf(tool) };
}

/** Files that may have text get a note of their own, so that thousands of images do not hide them. */
export function otherFile(name: string): Remark {
  const hasText = /\.(jsonl?|md|txt|csv|html|zip)$/i.test(name);
  return { ...remark(hasText ? 'files that are no chats were left out' : 'other files were left out'), name };
}

function nameOf(kind: unknown): string {
  return isText(kind) ? shorten(kind, kindCharactersMax) : 'unnamed';
}

export class NamedRemarks {
  readonly #byText = new Map<
    string,
    { readonly place: string | undefined; readonly names: Set<string>; hasMore: boolean }
  >();

  add(text: string, name: string, place: string | undefined): void {
    const known = this.#byText.get(text) ?? { place, names: new Set<string>(), hasMore: false };
    this.#byText.set(text, known);
    if (known.names.size < namesMax) known.names.add(name);
    else if (!known.names.has(name)) known.hasMore = true;
  }

  all(): Remark[] {
    return [...this.#byText].map(([text, { place, names, hasMore }]) =>
      remark(`${text}: ${[...names].join(', ')}${hasMore ? ' and more' : ''}`, place && `first in ${place}`),
    );
  }
}

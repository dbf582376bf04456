import { isDeepStrictEqual } from 'node:util';
import type { Entry } from './entries.js';
import type { HookEvent } from './own-commands.js';
import { lineEndingOf, type Syntax, type Table } from './syntax.js';

/** What Engram has in one configuration file of a client. */
export interface Part {
  readonly file: string;
  readonly syntax: Syntax;
  readonly entries: readonly Entry[];
  /** Removes what setup has written that is not a setting. */
  readonly tidy?: (text: string) => string;
}

/** Some editors begin a file with a byte order mark, which is no part of its text. */
const byteOrderMark = /^\uFEFF/;

/**
 * The text with our entries, or without them. Undefined stands for a file that does not exist.
 *
 * @throws SyntaxError if the text cannot be read, or if the result would differ in anything but our entries
 */
export function edited(part: Part, given: string | undefined, removes: boolean): string | undefined {
  const { syntax, entries, tidy = (text) => text } = part;
  const before = textOf(part, given);
  const edit = (from: string): string =>
    entries.reduce((text, entry) => (removes ? entry.remove(syntax, text) : entry.add(syntax, text)), from);
  const others = (text: string): Table => {
    const settings = syntax.read(text);
    for (const entry of entries) entry.strip(settings, removes);
    return settings;
  };
  const theirs = others(before);
  const after = edit(tidy(before));
  if (after === before) return given;
  if (!isDeepStrictEqual(others(after), theirs) || edit(after) !== after)
    throw new SyntaxError('setup cannot edit its own entries in this file without changing other settings');
  return (given?.match(byteOrderMark)?.[0] ?? '') + after;
}

/** The options of the server in this text. Undefined if it has none of Engram. */
export function optionsIn(part: Part, given: string | undefined): readonly string[] | undefined {
  const settings = part.syntax.read(textOf(part, given));
  return part.entries.map((entry) => entry.options?.(settings)).find((options) => options !== undefined);
}

export function hasHook(part: Part, given: string | undefined, on: HookEvent): boolean {
  const settings = part.syntax.read(textOf(part, given));
  return part.entries.some((entry) => entry.isHookIn?.(settings, on));
}

function textOf({ syntax }: Part, given = ''): string {
  const text = given.replace(byteOrderMark, '');
  if (text.trim() === '') return syntax.empty;
  if (!syntax.lacksDocument?.(text)) return text;
  return text + `${text.endsWith('\n') ? '' : '\n'}${syntax.empty}`.replaceAll('\n', lineEndingOf(text));
}

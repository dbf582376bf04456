import { textStart } from './cut-text.js';

/** How many characters of a value a message shows: enough to recognise it, too few to flood a log. */
const shownCharactersMax = 40;

/** Control, format, surrogate, private and unassigned characters, and separators other than the plain space. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}\\"]/gu;

/**
 * Describes a value for an error message. Strings are quoted and escaped, so that no NUL, line break, terminal escape
 * or bidirectional mark reaches a log. Longer strings are cut to 40 characters and followed by their full length.
 * Numbers and other short values are printed; anything else is named by type.
 */
export function describeValue(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return describeText(value, shownCharactersMax);
    case 'number':
    case 'boolean':
    case 'undefined':
      return String(value);
    case 'bigint':
      return shownBigint(value);
    case 'object':
      return value === null ? 'null' : Array.isArray(value) ? `an array of ${value.length}` : shownObject(value);
    default:
      return `a ${typeof value}`;
  }
}

/** Quotes and escapes a text as {@link describeValue} does, and shows as many characters of it as the caller wants. */
export function describeText(text: string, charactersMax: number): string {
  // Twice as many code units always contain the wanted number of code points, so no surrogate pair is cut in two.
  const start = textStart(text, [...text.slice(0, 2 * charactersMax)].slice(0, charactersMax).join('').length);
  const quoted = `"${start.replace(unprintable, escaped)}"`;
  return start.length === text.length ? quoted : `${quoted}… (${text.length} characters)`;
}

function escaped(character: string): string {
  if (character === '"' || character === '\\') return `\\${character}`;
  return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
}

function shownBigint(value: bigint): string {
  const digits = value.toString();
  return digits.length <= shownCharactersMax ? `${digits}n` : `a bigint of ${digits.length} digits`;
}

function shownObject(value: object): string {
  const kind: unknown = 'kind' in value ? value.kind : undefined;
  return typeof kind === 'string' ? `an object of kind ${describeValue(kind)}` : 'an object';
}

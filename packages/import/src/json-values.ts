/** Parses JSON, and finds the intact values in text that is not JSON as a whole. */
import { quoteRoundedIntegers } from '@engram/common/exact-json';

export interface Parsed {
  /** Integers that a double would round are strings here. */
  readonly value: unknown;
  /** As `JSON.parse` reads it. The same object as `value` if no integer was rounded. */
  readonly rounded: unknown;
}

/** A part of a text: a value, or something that is none. */
export type Piece = { readonly offset: number } & ({ readonly parsed: Parsed } | { readonly damaged: string });

/** Far more than a memory may have, and far less than overflows the stack of a recursive function. */
const levelsMax = 200;

/** Returns the error for text that is not JSON. */
export function parseJson(text: string): Parsed | SyntaxError {
  try {
    const rounded: unknown = JSON.parse(text);
    if (isDeeper(rounded, levelsMax)) return new SyntaxError(`it is nested deeper than ${levelsMax} levels`);
    const quoted = quoteRoundedIntegers(text);
    return { value: quoted === text ? rounded : JSON.parse(quoted), rounded };
  } catch (error) {
    if (error instanceof SyntaxError) return error;
    throw error;
  }
}

/**
 * Splits a text into its outermost intact objects and the damaged parts between them. Punctuation between objects is
 * dropped. Inside a damaged part, only objects that `isWanted` and that are not the value of a key count, so that the
 * metadata of a damaged memory does not become a memory.
 */
export function* salvage(text: string, isWanted: (value: unknown) => boolean): Generator<Piece> {
  // Unclosed braces make each attempt read to the end.
  let budget = 16 * text.length;
  let done = 0;
  const damagedUntil = function* (end: number): Generator<Piece> {
    const first = text.slice(done, end).search(/[^\s,[\]}\0\x1a\uFEFF]/);
    if (first !== -1) yield { offset: done + first, damaged: text.slice(done + first, end).trimEnd() };
  };
  for (let at = text.indexOf('{'); at !== -1 && budget > 0; at = text.indexOf('{', Math.max(at + 1, done))) {
    const before = text.slice(Math.max(done, at - 64), at);
    if (/":\s*$/.test(before)) continue;
    const { end, isClosed } = endOfObject(text, at);
    budget -= end - at;
    const parsed = isClosed ? parseJson(text.slice(at, end)) : undefined;
    if (parsed === undefined || parsed instanceof SyntaxError) continue;
    if (!/^[\s,[\]]*$/.test(before) && !isWanted(parsed.value)) continue;
    yield* damagedUntil(at);
    yield { offset: at, parsed };
    done = end;
  }
  yield* damagedUntil(text.length);
}

function endOfObject(text: string, start: number): { end: number; isClosed: boolean } {
  let depth = 0;
  let inString = false;
  for (let at = start; at < text.length; at++) {
    const character = text[at];
    if (inString) {
      if (character === '\n') return { end: at, isClosed: false };
      if (character === '\\') at += 1;
      else if (character === '"') inString = false;
    } else if (character === '"') inString = true;
    else if (character === '{') depth += 1;
    else if (character === '}' && --depth === 0) return { end: at + 1, isClosed: true };
  }
  return { end: text.length, isClosed: false };
}

export function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return levels === 0 || Object.values(value).some((child) => isDeeper(child, levels - 1));
}

/** JSON Lines, which are streamed, and JSON documents. Damage costs only the record that it is in. */
import { textStart } from '@engram/kernel/internal/core';
import { UsageError } from '@engram/common/usage-error';
import { failure, isText, remark, type Entry } from './entries.js';
import { formsIn, hasRecords, isList, listKeys, readValue, type JsonForm, type Reading } from './json-records.js';
import { parseJson, salvage, type Parsed, type Piece } from './json-values.js';
import { encodingEntries } from './line-faults.js';
import type { Text, TextLine } from './text.js';
import { Unreadable } from './unreadable.js';

const isKnown = (value: unknown): boolean => formsIn(value).length > 0;

/** The start of a document up to its first record, or the text between two of its lists. */
const listOpening = new RegExp(`"(${listKeys.join('|')})"\\s*:\\s*\\[$`);

/** The form that most records at the start of a text have. Undefined if it has none of a known form. */
export function jsonFormOf(head: string): JsonForm | undefined {
  const counts = new Map<JsonForm, number>();
  for (const part of isJsonLines(head) ? head.split('\n') : [head])
    for (const piece of salvage(part, isKnown))
      for (const form of 'parsed' in piece ? formsIn(piece.parsed.value) : [])
        counts.set(form, (counts.get(form) ?? 0) + 1);
  // Relations of mem0 are read as a graph.
  if (counts.has('mem0') && /"results"\s*:/.test(head)) return 'mem0';
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0];
}

export async function* readJson(text: Text, reading: Reading): AsyncGenerator<Entry> {
  if (isJsonLines(text.head)) {
    for await (const line of text.lines()) yield* readLine(line, reading);
    return;
  }
  const lines = await text.whole();
  const whole = lines.map((line) => line.text).join('\n');
  const parsed = parseJson(whole);
  if (!(parsed instanceof SyntaxError)) return yield* readDocument(text.name, parsed, reading);
  const known = [...salvage(whole, isKnown)];
  const hasKnown = known.some((piece) => 'parsed' in piece && isKnown(piece.parsed.value));
  const pieces = hasKnown ? known : [...salvage(whole, (value) => hasRecords(value, reading))];
  if (!pieces.some((piece) => 'parsed' in piece && hasRecords(piece.parsed.value, reading)))
    throw notJson(text.name, whole, parsed);
  yield* readPieces(whole, 1, pieces, reading);
}

/** In a document, a line that is an object by itself is followed by a comma or a closing bracket. */
function isJsonLines(head: string): boolean {
  const lines = head
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  // The head may end inside a long first line.
  if (lines.length <= 1) return lines.every((line) => /^\{\s*"/.test(line));
  const isValue = (line: string): boolean => /^[{[].*[}\]]$/s.test(line) && !(parseJson(line) instanceof SyntaxError);
  const whole = lines.filter((line, at) => !/^[,\]}]/.test(lines[at + 1] ?? '') && isValue(line));
  const open = lines.filter((line) => /[,[{]$/.test(line));
  return whole.length > 0 && whole.length >= open.length;
}

function* readLine(line: TextLine, reading: Reading): Generator<Entry> {
  const { number, text, fault } = line;
  yield* encodingEntries(line);
  if (fault !== undefined) return;
  const parsed = parseJson(text);
  if (!(parsed instanceof SyntaxError)) return yield* readValue(`line ${number}`, parsed, reading);
  const pieces = [...salvage(text, isKnown)];
  if (pieces.some((piece) => 'parsed' in piece)) yield* readPieces(text, number, pieces, reading);
  else if (!isPadding(text)) yield failure(`line ${number}`, `is not JSON: ${parsed.message}`);
}

function* readDocument(name: string, parsed: Parsed, reading: Reading): Generator<Entry> {
  const { value } = parsed;
  if (Array.isArray(value) && value.every(isText)) {
    const records = value.map((content) => ({ content }));
    if (records.length > 0) yield* readValue('', { value: records, rounded: records }, reading);
  } else if (isList(value, reading)) yield* readValue('', parsed, reading);
  else if (hasRecords(value, reading)) yield* readValue('record 1', parsed, reading);
  else
    throw new UsageError(
      `${name} has no list of memories`,
      'It should be a list of objects, or an object with such a list. --text-columns names the fields that have their text.',
    );
}

function* readPieces(text: string, firstLine: number, pieces: readonly Piece[], reading: Reading): Generator<Entry> {
  let isDocument = text.trimStart().startsWith('[') && !text.trimEnd().endsWith(']');
  let line = firstLine;
  let counted = 0;
  for (const piece of pieces) {
    for (; counted < piece.offset; counted++) if (text[counted] === '\n') line += 1;
    if ('parsed' in piece) yield* readValue(`line ${line}`, piece.parsed, reading);
    else if (listOpening.test(piece.damaged.slice(-64))) isDocument = true;
    else if (!isPadding(piece.damaged)) yield failure(`line ${line}`, `is not JSON: ${textStart(piece.damaged, 300)}`);
  }
  if (isDocument) yield remark('the document is damaged or cut off; only its complete records were read');
}

/** What a crash leaves behind, or the code fence that was copied with the text. */
function isPadding(text: string): boolean {
  return /^([\s\0\x1a]*|```\w*\s*\[?)$/.test(text);
}

function notJson(name: string, text: string, error: SyntaxError): Error {
  if (/^\s*[[{][\s[{]*'/.test(text))
    return new Unreadable(name, 'is a value as Python prints it, not JSON', 'Write it with json.dump().');
  return new UsageError(`${name} is not JSON: ${error.message}`, 'Export it again, or correct it.');
}

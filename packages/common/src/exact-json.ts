/**
 * Finds the integers of a JSON text that `JSON.parse` would round, such as the 64-bit ids of chat services.
 *
 * An integer is a literal without a fraction or an exponent. It counts as rounded when it would be written back as
 * another integer, so everything that `JSON.stringify` writes passes.
 */
import { EngramError } from '@engram/kernel';
import { shorten } from '@engram/kernel/internal/core';

export interface RoundedInteger {
  /** The literal as it is written, with its sign. */
  readonly literal: string;
  /** Where it starts in the text. */
  readonly offset: number;
  /** The keys and indexes that lead to it. */
  readonly path: readonly (string | number)[];
}

/** Every integer of up to 15 digits survives. Digits after a decimal point or a quote do not match. */
const longInteger = /(?:^|[\s:,[-])\d{16}/;

/** The first integer that would be rounded. `text` must be valid JSON. */
export function findRoundedInteger(text: string): RoundedInteger | undefined {
  if (!longInteger.test(text)) return undefined;
  for (const { literal, offset, steps } of roundedIntegers(text)) {
    const path = steps.map((step) => (typeof step === 'number' ? step : (JSON.parse(step) as string)));
    return { literal, offset, path };
  }
  return undefined;
}

/** `JSON.parse`, but an integer that would be rounded becomes a string of its digits. @throws SyntaxError */
export function parseKeepingIntegers(text: string): unknown {
  const value: unknown = JSON.parse(text);
  const quoted = quoteRoundedIntegers(text);
  return quoted === text ? value : JSON.parse(quoted);
}

/** The text with each integer that would be rounded in quotes. `text` must be valid JSON. */
export function quoteRoundedIntegers(text: string): string {
  if (!longInteger.test(text)) return text;
  let quoted = '';
  let from = 0;
  for (const { literal, offset } of roundedIntegers(text)) {
    quoted += `${text.slice(from, offset)}"${literal}"`;
    from = offset + literal.length;
  }
  return quoted + text.slice(from);
}

/**
 * @param text Valid JSON.
 * @param root What the text is the value of, such as `metadata`. Empty for a whole request.
 * @throws EngramError `invalid_argument`, naming the field of the first integer that would be rounded.
 */
export function refuseRoundedIntegers(text: string, root = ''): void {
  const found = findRoundedInteger(text);
  if (found === undefined) return;
  const field = found.path.reduce<string>(
    (path, step) => (typeof step === 'number' ? `${path}[${step}]` : path === '' ? step : `${path}.${step}`),
    root,
  );
  const [name, digits] = [shorten(field, 120), shorten(found.literal, 120)];
  throw new EngramError(
    'invalid_argument',
    `${name || 'the value'} is the integer ${digits}, which a JSON number would round to ${Number(found.literal)}`,
    { hint: `Send it as a string: "${digits}".`, details: { field: name } },
  );
}

/** `steps` has indexes, and keys as JSON strings. It changes when the scan continues. */
function* roundedIntegers(
  text: string,
): Generator<{ literal: string; offset: number; steps: readonly (string | number)[] }> {
  const token = /["[\]{},]|-?\d[\d.eE+-]*/g;
  const steps: (string | number)[] = [];
  for (let match = token.exec(text); match !== null; match = token.exec(text)) {
    const [literal] = match;
    const last = steps.length - 1;
    const step = steps[last];
    if (literal === '"') {
      token.lastIndex = endOfString(text, match.index);
      // An empty step is an object that expects its next key.
      if (step === '') steps[last] = text.slice(match.index, token.lastIndex);
    } else if (literal === '{') steps.push('');
    else if (literal === '[') steps.push(0);
    else if (literal === '}' || literal === ']') steps.pop();
    else if (literal === ',') steps[last] = typeof step === 'number' ? step + 1 : '';
    else if (isRounded(literal) && !isInVector(steps)) yield { literal, offset: match.index, steps };
  }
}

/** The components of an embedding are 32-bit floats, however they are written. */
function isInVector(steps: readonly (string | number)[]): boolean {
  return steps.length <= 3 && steps.at(-2) === '"embedding"' && !steps.includes('"metadata"');
}

function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at + 1;
}

function isRounded(literal: string): boolean {
  if (literal.length < 16 || !/^-?\d+$/.test(literal)) return false;
  const number = Number(literal);
  if (!Number.isFinite(number)) return true;
  // The shortest digits that identify the double are those that are written back.
  const [mantissa, exponent] = Math.abs(number).toExponential().split('e') as [string, string];
  return mantissa.replace('.', '').padEnd(Number(exponent) + 1, '0') !== literal.replace('-', '');
}

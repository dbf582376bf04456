/**
 * Reads a JSON array item by item. The array may be large, so other requests are served in between, and an invalid
 * item does not affect the others. The whole array must be valid JSON before any item is processed. Items that are
 * too large are not parsed.
 */
import { EngramError } from '@engram/kernel';
import { describeValue, textStart } from '@engram/kernel/internal/core';
import { LongWork } from '@engram/kernel/internal/node';
import {
  invalidJson,
  lengthOfBom,
  notJson,
  parseUtf8,
  refuseForeignBytes,
  scanBytes,
} from '@engram/contract/requests/json-body';
import { JsonScan } from '@engram/contract/requests/json-scan';

/** The result or the error of an item, and its size in the body. */
export type ArrayItem<Taken> = { readonly bytes: number } & (Taken | { readonly error: EngramError });

export interface ArrayLimits {
  readonly itemsMax: number;
  readonly itemBytesMax: number;
}

const comma = 0x2c;
const openBracket = 0x5b;
const closeBracket = 0x5d;

/**
 * @param take Converts each value to the result that is kept.
 * @throws EngramError `invalid_argument` when the body is not a JSON array, `payload_too_large` when it has too many
 *   items.
 */
export async function readArray<Taken extends object>(
  body: Buffer,
  { itemsMax, itemBytesMax }: ArrayLimits,
  take: (value: unknown) => Taken,
): Promise<readonly ArrayItem<Taken>[]> {
  refuseForeignBytes(body);
  const work = new LongWork();
  const first = await skipBlanks(body, lengthOfBom(body), work);
  if (body[first] !== openBracket) throw noArray(body.subarray(first, first + 80));

  const places: { readonly start: number; readonly end: number; readonly error?: EngramError | undefined }[] = [];
  let at = await skipBlanks(body, first + 1, work);
  for (let more = body[at] !== closeBracket; more;) {
    if (places.length === itemsMax) throw tooMany(itemsMax);
    const scan = new JsonScan(body, at);
    while (!scan.advance(scanBytes)) await work.step();
    if (work.isDue) await work.step();
    const bytes = scan.at - at;
    places.push({
      start: at,
      end: scan.at,
      error: bytes > itemBytesMax ? tooLong(bytes, itemBytesMax) : scan.complaint,
    });
    at = scan.at;
    more = body[at] === comma;
    if (more) at += 1;
  }

  const items: ArrayItem<Taken>[] = [];
  for (const { start, end, error } of places) {
    const item = error ? { error } : valueOf(body, start, end);
    // Invalid JSON makes the whole array invalid. A forbidden key makes only its item invalid.
    if ('syntax' in item)
      throw notJson(item.syntax, `in the item at index ${items.length}, counted from byte ${start}: `);
    items.push({ bytes: end - start, ...('error' in item ? item : take(item.value)) });
    if (work.isDue) await work.step();
  }
  if (body[at] !== closeBracket)
    throw invalidJson(`a comma or ] must follow the item at index ${items.length - 1}, at byte ${at}`);
  const rest = await skipBlanks(body, at + 1, work);
  if (rest < body.length) throw invalidJson(`text follows the end of the array, at byte ${rest}`);
  return items;
}

function valueOf(
  body: Buffer,
  start: number,
  end: number,
): { readonly value: unknown } | { readonly error: EngramError } | { readonly syntax: SyntaxError } {
  try {
    return { value: parseUtf8(body, start, end) };
  } catch (error) {
    if (error instanceof SyntaxError) return { syntax: error };
    if (error instanceof EngramError) return { error };
    throw error;
  }
}

async function skipBlanks(body: Buffer, start: number, work: LongWork): Promise<number> {
  let at = start;
  for (; body[at] === 0x20 || body[at] === 0x0a || body[at] === 0x0d || body[at] === 0x09; at++)
    if (at % scanBytes === 0) await work.step();
  return at;
}

function noArray(beginning: Buffer): EngramError {
  const found =
    beginning.length === 0
      ? 'nothing'
      : beginning[0] === 0x7b
        ? 'object'
        : describeValue(textStart(beginning.toString(), 20));
  return new EngramError('invalid_argument', `a batch is an array of memories; got ${found}`, {
    hint: 'Send a JSON array, or one memory per line as application/x-ndjson; a single memory goes to POST /api/v1/memory.',
  });
}

function tooMany(itemsMax: number): EngramError {
  return new EngramError(
    'payload_too_large',
    `the batch has more than ${itemsMax} items, which is the limit for a JSON array`,
    {
      hint: 'Split the batch, or stream it as application/x-ndjson, which may be of any length.',
    },
  );
}

function tooLong(bytes: number, bytesMax: number): EngramError {
  return new EngramError('payload_too_large', `the item is ${bytes} bytes long; at most ${bytesMax} are possible`, {
    hint: 'Store the parts of a long text as separate memories that share a tag.',
  });
}

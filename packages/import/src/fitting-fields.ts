/** The columns of another product's record become metadata. A name or a size that a node refuses does not cost the record. */
import { metadataKeys } from '@engram/memory/internal/choices';
import { memoryLimits } from '@engram/memory/internal/core';
import { isObject, remark, type Entry, type Fields } from './entries.js';
import { isDeeper } from './json-values.js';

type Pair = readonly [string, unknown];
type NestedText = (value: unknown) => string;

/** Leaves room for what the import records of the origin. */
const metadataBytesMax = memoryLimits.metadataBytesMax - 1_024;

/** The key of a column in the metadata. A node refuses unknown keys that begin with `engram.`. */
export function keyOfColumn(name: string): string {
  const known: readonly string[] = Object.values(metadataKeys);
  return name.startsWith('engram.') && !known.includes(name) ? `column ${name}` : name;
}

/**
 * Moves the longest values out of metadata that is too large, and into the text.
 *
 * @param inText The keys whose values the text has already.
 * @param nestedText How a nested value is written. Some ids are made of its JSON.
 */
export function* fittingFields(
  place: string,
  fields: Fields,
  inText: readonly (string | undefined)[] = [],
  nestedText: NestedText = JSON.stringify,
): Generator<Entry, Fields> {
  const { content, metadata } = fields;
  if (!isObject(metadata)) return fields;
  const pairs = Object.entries(metadata).map(
    ([key, value]): Pair => [key, isDeeper(value, memoryLimits.metadataDepthMax - 1) ? JSON.stringify(value) : value],
  );
  let bytes = bytesOf(Object.fromEntries(pairs));
  const moved = new Set<Pair>();
  for (const pair of bytes > metadataBytesMax ? pairs.toSorted((a, b) => bytesOf(b) - bytesOf(a)) : []) {
    if (bytes <= metadataBytesMax) break;
    moved.add(pair);
    bytes -= bytesOf(pair) - 2;
  }
  if (moved.size > 0) yield remark('a value that is too long for the metadata is only kept in the text', place);
  const details = detailsText(
    [...moved].filter(([key]) => !inText.includes(key)),
    nestedText,
  );
  return {
    ...fields,
    content: details === '' ? content : `${String(content)} (${details})`,
    metadata: Object.fromEntries(pairs.filter((pair) => !moved.has(pair))),
  };
}

export function fitsMetadata(value: unknown): boolean {
  return bytesOf(value) <= metadataBytesMax;
}

/** Such as `owner: growth; region: Dublin`. */
export function detailsText(pairs: readonly Pair[], nestedText: NestedText = JSON.stringify): string {
  const texts = pairs.map(([key, value]) => [key, isNested(value) ? nestedText(value) : textOf(value)] as const);
  return texts.flatMap(([key, text]) => (text.trim() === '' ? [] : `${key}: ${text}`)).join('; ');
}

/** Whether it is an object, or a list that has objects or lists. */
export function isNested(value: unknown): boolean {
  return isObject(value) || isDeeper(value, 1);
}

function textOf(value: unknown): string {
  return Array.isArray(value) ? value.join(', ') : String(value);
}

function bytesOf(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}

/**
 * A term takes over 100 bytes, so long arrays and the *further keys* of a memory with very many get no term for each value. A *pack* is
 * one field with many values: a label, and columns. A number takes 2 to 8 bytes in it, and a text the 8 of its fingerprint.
 */
import { mix32 } from '@engram/kernel/internal/core';
import { hashOfName, keyIn, memberField, packLabel, packMark, soughtFields, valueField } from './fields.js';
import { fingerprintColumn, fingerprintColumnEnd, hashInRow, SoughtTexts } from './fingerprint-column.js';
import { isWithin, magnitudeOfValue, scales, type Magnitude, type Range, type Scalar } from './magnitude.js';
import type { FieldTest } from './match.js';
import { hashOfSize, sizeColumn, SizeReader } from './size-column.js';

/** The kinds of packs of a long array. Sizes ascend. */
const kinds = {
  /** The sizes of plain numbers, which are written as JavaScript writes them. So the size stands for the text. */
  numbers: 'n',
  /** The fingerprints of all other members. */
  texts: 't',
  /** The sizes of those texts that a range can compare, such as `4.50` and `2026-05-01`. */
  otherNumbers: 'o',
  times: 'd',
} as const;

/** The further keys of a memory share their packs, which are under this key. */
const shared = {
  key: '',
  /** The fingerprints of fields that are no plain numbers. */
  texts: 'T',
  /** Two columns: sizes, and before them the fingerprint of the label that each would have in a long array. */
  sizes: 'S',
} as const;

/** In such a label, for a plain number that is not a member of an array. */
const singleNumber = 'v';

/** The signature of a pack must fit into a slice. */
const rowsMax = 1_024;

/** No bound of a range is as large, so larger sizes need not differ. Long ids then share one. */
const boundsBelow = 2 ** 53;

/** The packs of a long array, and their mark. */
export function packsOfArray(key: string, members: readonly Scalar[]): string[] {
  const texts: string[] = [];
  const sizes = new Map<string, number[]>();
  for (const member of members) {
    const sized = sizeOf(member);
    if (sized?.kind !== kinds.numbers) texts.push(String(member));
    if (sized !== undefined) sizes.getOrInsertComputed(sized.kind, () => []).push(sized.size);
  }
  const packs = inPacks(distinct(texts.sort()), packLabel(key, kinds.texts), (some) => [fingerprintColumn(some).units]);
  for (const [kind, all] of sizes) {
    const ascending = distinct(new Float64Array(all).sort());
    packs.push(...inPacks(ascending, packLabel(key, kind), (some) => [sizeColumn(new Float64Array(some))]));
  }
  return packs.length === 0 ? packs : [packMark(key), ...packs];
}

/** A `Set` would make V8 intern each text. That takes tens of MiB under load, which only a full collection frees. */
function distinct<Row>(sorted: ArrayLike<Row>): Row[] {
  const rows: Row[] = [];
  for (let at = 0; at < sorted.length; at++) if (at === 0 || sorted[at] !== sorted[at - 1]) rows.push(sorted[at]!);
  return rows;
}

/** The value of a further key, or a member of its short array. */
export interface FurtherValue {
  readonly key: string;
  readonly value: Scalar;
  readonly isMember: boolean;
}

interface LabelledSize {
  readonly label: string;
  readonly size: number;
}

/** The packs of the further keys of a memory, and their mark. */
export function packsOfFurtherKeys(values: readonly FurtherValue[]): string[] {
  const texts: string[] = [];
  const sizes: LabelledSize[] = [];
  for (const { key, value, isMember } of values) {
    const sized = sizeOf(value);
    const isPlain = sized?.kind === kinds.numbers;
    if (!isPlain) texts.push(isMember ? memberField(key, String(value)) : valueField(key, String(value)));
    if (sized === undefined) continue;
    sizes.push({ label: packLabel(key, isPlain && !isMember ? singleNumber : sized.kind), size: sized.size });
  }
  const packs = [
    ...inPacks(texts, packLabel(shared.key, shared.texts), (some) => [fingerprintColumn(some).units]),
    ...inPacks(sizes, packLabel(shared.key, shared.sizes), labelledColumns),
  ];
  return packs.length === 0 ? packs : [packMark(shared.key), ...packs];
}

function labelledColumns(sizes: readonly LabelledSize[]): Uint16Array[] {
  const { units, order } = fingerprintColumn(sizes.map(({ label }) => label));
  return [units, sizeColumn(new Float64Array(order).map((index) => sizes[index]!.size))];
}

/** Undefined for a value that is in no range. */
function sizeOf(value: Scalar): { readonly kind: string; readonly size: number } | undefined {
  const magnitude = magnitudeOfValue(value);
  if (magnitude === undefined || !Number.isFinite(magnitude.size)) return undefined;
  // A record may not keep the sign of -0, and a memory is removed by the packs of its record.
  const size = magnitude.size + 0;
  if (magnitude.scale === scales.time) return { kind: kinds.times, size };
  if (typeof value === 'number' || String(size) === value) return { kind: kinds.numbers, size };
  return { kind: kinds.otherNumbers, size: Math.max(-boundsBelow, Math.min(size, boundsBelow)) };
}

function inPacks<Row>(rows: readonly Row[], label: string, columnsOf: (rows: Row[]) => Uint16Array[]): string[] {
  const packs: string[] = [];
  for (let from = 0; from < rows.length; from += rowsMax) {
    const columns = columnsOf(rows.slice(from, from + rowsMax));
    packs.push([label, ...columns.map(asText)].join(''));
  }
  return packs;
}

function asText(units: Uint16Array): string {
  return String.fromCharCode.apply(undefined, units as unknown as number[]);
}

/** What a test seeks in the packs with one label. */
export interface PackSearch {
  readonly label: string;
  /**
   * @param start Where the columns of a pack begin.
   * @param only The index of the only one of `hashes` that the pack can have.
   */
  readonly finds: (units: Uint16Array, start: number, only?: number) => boolean;
  /** A pack in which it finds something has one of these among its `hashesInPack`, unless the test is a range. */
  readonly hashes: readonly number[];
}

/** Only a memory with this field has packs that the search reads. */
export const markFor = ({ label }: PackSearch): string => packMark(keyIn(label));

/** The same for all searches of a test. */
export const marksFor = ({ key }: FieldTest): string[] => [...new Set([packMark(key), packMark(shared.key)])];

/** A memory has a value that the test seeks if one of these finds something in one of its packs. */
export function searchesFor(test: FieldTest): PackSearch[] {
  if (test.kind === 'range') return searchesForSizes(test.key, kindsOfScale[test.range.scale], [test.range]);
  const { key, texts, seesMembers } = test;
  const isPlainNumber = (text: string): boolean => sizeOf(text)?.kind === kinds.numbers;
  const points = texts.filter(isPlainNumber).map(Number);
  const others = texts.filter((text) => !isPlainNumber(text));
  const fields = soughtFields({ key, texts: others, seesMembers });
  const ranges = points.toSorted((a, b) => a - b).map(rangeOfPoint);
  return [
    ...searchesForSizes(key, seesMembers ? [singleNumber, kinds.numbers] : [singleNumber], ranges),
    ...searchesForTexts(packLabel(key, kinds.texts), seesMembers ? others : []),
    ...searchesForTexts(packLabel(shared.key, shared.texts), fields),
  ];
}

const kindsOfScale: Readonly<Record<Magnitude['scale'], readonly string[]>> = {
  [scales.number]: [singleNumber, kinds.numbers, kinds.otherNumbers],
  [scales.time]: [kinds.times],
};

function rangeOfPoint(size: number): Range {
  return { scale: scales.number, gt: -Infinity, gte: size, lt: Infinity, lte: size };
}

/** @param ranges In ascending order. */
function searchesForSizes(key: string, ofKinds: readonly string[], ranges: readonly Range[]): PackSearch[] {
  if (ranges.length === 0) return [];
  const reader = new SizeReader();
  const labels = ofKinds.map((kind) => packLabel(key, kind));
  const soughtLabels = new SoughtTexts(labels);
  const inArray: PackSearch['finds'] = (units, start, only) =>
    reader.open(units, start).hasSizeIn(only === undefined ? ranges : [ranges[only]!]);
  const underFurtherKeys: PackSearch['finds'] = (units, start) =>
    soughtLabels.isIn(units, start, (row) => {
      const size = reader.open(units, fingerprintColumnEnd(units, start)).sizeAt(row);
      return ranges.some((range) => isWithin(range, size));
    });
  const sizes = ranges.map(({ gte }) => hashOfSize(gte));
  const ofArray = labels.filter((_, at) => ofKinds[at] !== singleNumber);
  const labelled = soughtLabels.hashes.flatMap((label) => sizes.map((size) => label ^ size));
  return [
    ...ofArray.map((label) => searchOf(label, inArray, sizes)),
    searchOf(packLabel(shared.key, shared.sizes), underFurtherKeys, labelled),
  ];
}

function searchesForTexts(label: string, texts: readonly string[]): PackSearch[] {
  if (texts.length === 0) return [];
  const sought = new SoughtTexts(texts);
  const finds: PackSearch['finds'] = (units, start, only) =>
    only === undefined ? sought.isIn(units, start) : sought.isOneIn(only, units, start);
  return [searchOf(label, finds, sought.hashes)];
}

function searchOf(label: string, finds: PackSearch['finds'], hashesOfRows: readonly number[]): PackSearch {
  const seed = hashOfName(label);
  return { label, finds, hashes: hashesOfRows.map((hash) => mix32(seed ^ hash) | 0) };
}

/** One for each row of the pack that begins at `start`. Undefined for a pack that only ranges read. */
export function hashesInPack(units: Uint16Array, start: number): Int32Array | undefined {
  const columnsStart = units.indexOf(equalsSign, start) + labelEnd;
  const label = asText(units.subarray(start, columnsStart));
  const hashOfRow = rowHasher(label.at(-1)!, units, columnsStart);
  if (hashOfRow === undefined) return undefined;
  const seed = hashOfName(label);
  // Each column begins with the number of its rows.
  const hashes = new Int32Array(units[columnsStart]!);
  for (let row = 0; row < hashes.length; row++) hashes[row] = mix32(seed ^ hashOfRow(row));
  return hashes;
}

const equalsSign = '='.charCodeAt(0);
const labelEnd = packLabel('', kinds.texts).length;

function rowHasher(kind: string, units: Uint16Array, start: number): ((row: number) => number) | undefined {
  switch (kind) {
    case kinds.texts:
    case shared.texts:
      return (row) => hashInRow(units, start, row);
    case kinds.numbers: {
      const sizes = new SizeReader().open(units, start);
      return (row) => hashOfSize(sizes.sizeAt(row));
    }
    case shared.sizes: {
      const sizes = new SizeReader().open(units, fingerprintColumnEnd(units, start));
      return (row) => hashInRow(units, start, row) ^ hashOfSize(sizes.sizeAt(row));
    }
    default:
      return undefined;
  }
}

/**
 * Whether one of the searches finds something in the pack that begins at `start`.
 *
 * @param only Among the `hashes` of all searches in a row, the index of the only one that the pack can have.
 */
export function findsInPack(
  searches: readonly PackSearch[],
  units: Uint16Array,
  start: number,
  only?: number,
): boolean {
  let hashesBefore = 0;
  for (const { label, finds, hashes } of searches) {
    let at = 0;
    while (at < label.length && units[start + at] === label.charCodeAt(at)) at++;
    if (at === label.length) {
      if (only === undefined) return finds(units, start + at);
      const own = only - hashesBefore;
      return own >= 0 && own < hashes.length && finds(units, start + at, own);
    }
    hashesBefore += hashes.length;
  }
  return false;
}

import { isPlainArray, isVersionRange, type VersionRange } from '@engram/kernel/internal/core';
import { withByteOrderMarks } from '@engram/kernel/internal/msgpack-texts';
import { isBytes } from '@engram/kernel/internal/realms';
import { isCount } from '@engram/kernel/internal/values';
import { Packr } from '@engram/kernel/internal/packr';
import { fanOut, type TreeNode } from './fingerprint-tree.js';

/**
 * One part of a message. No part refers to an earlier message, so each can be lost, repeated or answered late.
 *
 * ```text
 * a ── root ──────────▶ b     b answers `equal`, or with what differs:
 * a ◀─ children ─────── b     the digests below a node
 * a ── fingerprints ──▶ b     all records of a small node
 * a ◀─ records ──────── b     the records that a lacks, and the fingerprints of those that b lacks
 * a ── records ───────▶ b
 * ```
 */
export type Part =
  | { readonly kind: 'root'; readonly tree: string; readonly root: string }
  | { readonly kind: 'equal'; readonly tree: string; readonly root: string }
  | { readonly kind: 'children'; readonly tree: string; readonly node: TreeNode; readonly digests: readonly bigint[] }
  | {
      readonly kind: 'fingerprints';
      readonly tree: string;
      readonly node: TreeNode;
      readonly fingerprints: readonly bigint[];
    }
  | {
      readonly kind: 'records';
      readonly tree: string;
      /** Keys with their records as canonical JSON. */
      readonly records: readonly (readonly [key: string, json: string])[];
      /** Records that the sender lacks, by node and fingerprint. */
      readonly wanted: readonly { readonly node: TreeNode; readonly fingerprints: readonly bigint[] }[];
    };

/** A change of the fingerprints, or a part that the receiver must understand, needs a new version. */
export const comparisonVersions: VersionRange = { min: 1, max: 1 };

const packr = new Packr({ useRecords: false });
/** Leaves room for the fields of later releases. */
const depthMax = 8;
const kinds = ['root', 'equal', 'children', 'fingerprints', 'records'] as const;
/** By kind, the place of the first further field. The first part of a message has the versions of its sender there. */
const versionsAt = [3, 3, 5, 5, 4];

/** Bytes of a message in addition to its parts. */
export const messageBytesBeside = 12;

export const packed = (items: readonly unknown[]): Uint8Array => packr.pack(items);

/** Roots that no tree has, so that a comparison responds with the top of each tree. */
export const probesOf = (trees: readonly string[]): readonly Part[] =>
  trees.map((tree) => ({ kind: 'root', tree, root: '' }));

export function encodePart(part: Part): Uint8Array {
  const number = kinds.indexOf(part.kind);
  const { tree } = part;
  switch (part.kind) {
    case 'root':
    case 'equal':
      return packr.pack([number, tree, part.root]);
    case 'children':
      return packr.pack([number, tree, ...nodeItems(part.node), bytesOf(part.digests)]);
    case 'fingerprints':
      return packr.pack([number, tree, ...nodeItems(part.node), bytesOf(part.fingerprints)]);
    case 'records':
      return packr.pack([
        number,
        tree,
        part.records,
        part.wanted.map(({ node, fingerprints }) => [...nodeItems(node), bytesOf(fingerprints)]),
      ]) as Uint8Array;
  }
}

/** Puts encoded parts into one message. */
export function encodeMessage(parts: readonly Uint8Array[]): Uint8Array {
  return packr.pack([comparisonVersions.min, ...withVersions(parts, comparisonVersions)]);
}

/** Adds a range to the first of some encoded parts, as a further field. */
export function withVersions(
  [first, ...rest]: readonly Uint8Array[],
  { min, max }: VersionRange,
): readonly Uint8Array[] {
  if (first === undefined) return [];
  const field = packr.pack([min, max]);
  const longer = new Uint8Array(first.length + field.length);
  longer.set(first);
  longer.set(field, first.length);
  // The first byte of a short array counts its items.
  longer[0]! += 1;
  return [longer, ...rest];
}

/** The range that the first part of a message of this version tells, if any. */
export function versionsIn(part: Uint8Array, version: number): VersionRange | undefined {
  const items = unpacked(part) ?? [];
  const field = items[versionsAt[items[0] as number] ?? -1];
  const [min, max] = Array.isArray(field) ? (field as unknown[]) : [];
  const range = { min, max };
  return isVersionRange(range) && range.min <= version && version <= range.max ? range : undefined;
}

/** What came of decoding a message of another process. */
export type Decoded =
  | { readonly kind: 'parts'; readonly parts: readonly Part[] }
  | { readonly kind: 'other-version'; readonly versions: VersionRange }
  | { readonly kind: 'rejected'; readonly reason: string };

/** Decodes untrusted bytes. Never throws. */
export function decodeMessage(bytes: Uint8Array): Decoded {
  const [version, ...encoded] = unpacked(bytes) ?? [];
  if (!isCount(version)) return { kind: 'rejected', reason: 'it is not a message of this protocol' };
  if (version < comparisonVersions.min || version > comparisonVersions.max) {
    const told = isBytes(encoded[0]) ? versionsIn(encoded[0], version) : undefined;
    return { kind: 'other-version', versions: told ?? { min: version, max: version } };
  }
  const parts = decodeParts(encoded);
  return parts ? { kind: 'parts', parts } : { kind: 'rejected', reason: 'one of its parts cannot be read' };
}

/** Skips parts of unknown kinds, and items that are no parts. Undefined if a part is malformed. */
export function decodeParts(encoded: readonly unknown[]): readonly Part[] | undefined {
  const parts: Part[] = [];
  for (const bytes of encoded) {
    if (!isBytes(bytes)) continue;
    const items = unpacked(bytes);
    if (isCount(items?.[0]) && items[0] >= kinds.length) continue;
    const part = partOf(items);
    if (!part) return undefined;
    parts.push(part);
  }
  return parts;
}

/** Whether the bytes have the form that messages of all versions have. */
export const isMessage = (bytes: Uint8Array): boolean => isPlainArray(bytes, 0, depthMax);

/** Undefined unless the bytes are one array of plain values. */
export function unpacked(bytes: Uint8Array): readonly unknown[] | undefined {
  return isMessage(bytes) ? withByteOrderMarks(packr.unpack(bytes) as unknown[], bytes) : undefined;
}

function partOf(items: readonly unknown[] | undefined): Part | undefined {
  if (items === undefined) return undefined;
  const [number, tree, ...rest] = items;
  const kind = typeof number === 'number' ? kinds[number] : undefined;
  if (kind === undefined || typeof tree !== 'string') return undefined;
  if (kind === 'root' || kind === 'equal')
    return typeof rest[0] === 'string' ? { kind, tree, root: rest[0] } : undefined;
  if (kind === 'records') {
    const [records, wanted] = rest;
    if (!Array.isArray(records) || !Array.isArray(wanted)) return undefined;
    const areRecords = records.every(
      (entry) => Array.isArray(entry) && typeof entry[0] === 'string' && typeof entry[1] === 'string',
    );
    const wants = wanted.map((entry) => (Array.isArray(entry) ? fingerprintsOf(entry) : undefined));
    return areRecords && wants.every((want) => want !== undefined)
      ? { kind, tree, records: records as [string, string][], wanted: wants }
      : undefined;
  }
  const read = fingerprintsOf(rest);
  if (read === undefined) return undefined;
  const { node, fingerprints } = read;
  if (kind === 'fingerprints') return { kind, tree, node, fingerprints };
  return fingerprints.length === fanOut ? { kind, tree, node, digests: fingerprints } : undefined;
}

function fingerprintsOf([level, index, bytes]: readonly unknown[]):
  | { readonly node: TreeNode; readonly fingerprints: readonly bigint[] }
  | undefined {
  const isNode =
    Number.isInteger(level) &&
    Number.isInteger(index) &&
    (level as number) >= 0 &&
    (level as number) <= levelMax &&
    (index as number) >= 0 &&
    (index as number) < fanOut ** (level as number);
  if (!isNode || !isBytes(bytes) || bytes.length % 8 !== 0) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const fingerprints = Array.from({ length: bytes.length / 8 }, (_, at) => view.getBigUint64(8 * at));
  return { node: { level: level as number, index: index as number }, fingerprints };
}

/** Deeper nodes than this have no more than one record. */
const levelMax = 12;

const nodeItems = ({ level, index }: TreeNode): readonly number[] => [level, index];

function bytesOf(fingerprints: readonly bigint[]): Uint8Array {
  const bytes = new Uint8Array(8 * fingerprints.length);
  const view = new DataView(bytes.buffer);
  for (const [at, fingerprint] of fingerprints.entries()) view.setBigUint64(8 * at, fingerprint);
  return bytes;
}

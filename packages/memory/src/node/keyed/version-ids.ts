/**
 * Each version of a key is an immutable memory, or a tombstone, whose id is `:key:HASH:COUNT EPOCH STAMP`. The part up to the hash
 * is the *slot*, which names the key itself.
 *
 * A version counts one more than the one it replaces, and a primary replaces only a version that a quorum has. So a version that
 * has diverged counts at most as much as the next one of a later primary, and loses against that one's epoch. The stamp keeps an id
 * from returning after its space was deleted.
 *
 * Later versions sort first, so a reader who pages by id meets a key once, however often it is put meanwhile.
 */
import { hash } from 'node:crypto';
import { EngramError, type MemoryId } from '@engram/kernel';
import { checkKey } from '../../core/metadata.js';

export const keyedPrefix = ':key:' as MemoryId;
const hashLength = 22;
const slotLength = keyedPrefix.length + hashLength;
const digits = 12;
const numberMax = 16 ** digits - 1;
const stampMax = 2n ** 64n - 1n;
const versionLength = slotLength + 1 + 2 * digits + 16;
const pattern = /^:key:[\w-]{22}(?::[0-9a-f]{40})?$/;

/** A put asks several times. */
let last: { readonly key: unknown; readonly slot: MemoryId } | undefined;

/** @throws EngramError `invalid_argument` for something that is no key */
export function slotOfKey(key: unknown): MemoryId {
  if (last !== undefined && last.key === key) return last.slot;
  checkKey(key);
  last = { key, slot: (keyedPrefix + hash('sha256', key, 'base64url').slice(0, hashLength)) as MemoryId };
  return last.slot;
}

export const isSlot = (id: string): boolean => id.length === slotLength && pattern.test(id);
export const isKeyed = (id: string): boolean => isVersion(id) || isSlot(id);
export const slotOf = (keyed: MemoryId): MemoryId => keyed.slice(0, slotLength) as MemoryId;

/** Each step of a write asks about the same version. */
let lastVersion = '';

export function isVersion(id: string): boolean {
  if (id.length !== versionLength || (id !== lastVersion && !pattern.test(id))) return false;
  lastVersion = id;
  return true;
}

/** Compares two versions of one key. Every version is later than none. */
export const isLater = (version: MemoryId, than: MemoryId | undefined): boolean => than === undefined || version < than;

export const epochOf = (version: MemoryId): number => numberAt(version, 1);

/** Precedes every version that a put makes. */
export const versionZero = (slot: MemoryId): MemoryId => versionOf(slot, 0, 0, 0n);

/** @throws EngramError `capacity_exhausted`, which only an imported id can cause */
export function nextVersion(slot: MemoryId, latest: MemoryId | undefined, epoch: number, stamp: bigint): MemoryId {
  const count = latest === undefined ? 1 : numberAt(latest, 0) + 1;
  if (count > numberMax || epoch > numberMax)
    throw new EngramError('capacity_exhausted', `No version can follow ${latest}.`, { hint: 'Use another key.' });
  return versionOf(slot, count, epoch, stamp);
}

const fields = Buffer.alloc(20);

function versionOf(slot: MemoryId, count: number, epoch: number, stamp: bigint): MemoryId {
  fields.writeUIntBE(numberMax - count, 0, 6);
  fields.writeUIntBE(numberMax - epoch, 6, 6);
  fields.writeBigUInt64BE(stampMax - stamp, 12);
  return (lastVersion = [slot, fields.toString('hex')].join(':')) as MemoryId;
}

function numberAt(version: MemoryId, field: number): number {
  const start = slotLength + 1 + field * digits;
  return numberMax - Number.parseInt(version.slice(start, start + digits), 16);
}

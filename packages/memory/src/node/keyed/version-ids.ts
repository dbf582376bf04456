/**
 * Each version of a key is an immutable memory, or a tombstone, whose id is `:key:HASH:COUNT EPOCH STAMP`. The part up to the hash
 * is the *slot*, which names the key itself.
 *
 * A version counts one more than a version that a quorum has. So a version that has diverged counts at most as much as the next one
 * of a later primary, and loses against that one's epoch. Puts that are in flight together have the same count, and their stamps
 * order them. The stamp also keeps an id from returning after its space was deleted.
 *
 * Later versions sort first, so a reader who pages by id meets a key once, however often it is put meanwhile.
 */
import { hash } from 'node:crypto';
import { EngramError, type Hlc, type MemoryId } from '@engram/kernel';
import { TextMap } from '@engram/kernel/internal/text-map';
import { checkKey } from '../../core/metadata.js';
import { ownCopy } from '../../core/text/own-copy.js';

export const keyedPrefix = ':key:' as MemoryId;
const hashLength = 22;
const slotLength = keyedPrefix.length + hashLength;
const digits = 12;
const numberMax = 16 ** digits - 1;
export const versionLength = slotLength + 1 + 2 * digits + 16;
const pattern = /^:key:[\w-]{22}(?::[0-9a-f]{40})?$/;

/** The slots of recent keys. One that is used again costs no SHA-256. */
let recentSlots = new TextMap<string, MemoryId>();
/** About what the keys would take that were hashed since `recentSlots` was empty. It has the first of them. */
let hashedBytes = 0;
const recentBytesMax = 4 * 2 ** 20;
/** The entries outlive the young generation, so each renewal brings the next full collection closer. */
const renewalBytes = 16 * recentBytesMax;

/** @throws EngramError `invalid_argument` for something that is no key */
export function slotOfKey(key: unknown): MemoryId {
  const known = typeof key === 'string' ? recentSlots.get(key) : undefined;
  if (known !== undefined) return known;
  checkKey(key);
  if (hashedBytes >= renewalBytes) clearRecentSlots();
  const slot = (keyedPrefix + hash('sha256', key, 'base64url').slice(0, hashLength)) as MemoryId;
  if (hashedBytes < recentBytesMax) recentSlots.set(ownCopy(key), slot);
  hashedBytes += 128 + 2 * key.length;
  return slot;
}

export function clearRecentSlots(): void {
  recentSlots = new TextMap();
  hashedBytes = 0;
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

/** When the version was put, in whichever store that was. */
export const stampOf = (version: MemoryId): Hlc => BigInt.asUintN(64, ~BigInt(`0x${version.slice(-16)}`)) as Hlc;

/** Precedes every version that a put makes. As a condition, it requires a key that was never written. */
export const versionZero = (slot: MemoryId): MemoryId => versionOf(slot, 0, 0, 0n);

/** A version that this one has replaced, as if both had been in flight together. */
export const versionBefore = (version: MemoryId, ticks: number): MemoryId =>
  versionOf(version, numberAt(version, 0), epochOf(version), stampOf(version) - BigInt(ticks));

/** @throws EngramError `capacity_exhausted`, which only an imported id can cause */
export function nextVersion(slot: MemoryId, latest: MemoryId | undefined, epoch: number, stamp: bigint): MemoryId {
  const count = latest === undefined ? 1 : numberAt(latest, 0) + 1;
  if (count > numberMax || epoch > numberMax)
    throw new EngramError('capacity_exhausted', `No version can follow ${latest}.`, { hint: 'Use another key.' });
  return versionOf(slot, count, epoch, stamp);
}

/** The characters of the next version. Between two requests, the methods of a `Buffer` take longer than these loops. */
const codes = Array.from({ length: versionLength }, () => ':'.charCodeAt(0));
const stampBytes = new DataView(new ArrayBuffer(8));

function versionOf(slot: MemoryId, count: number, epoch: number, stamp: bigint): MemoryId {
  for (let at = 0; at < slotLength; at++) codes[at] = slot.charCodeAt(at);
  stampBytes.setBigUint64(0, stamp);
  writeDescending(count, slotLength + 1, digits);
  writeDescending(epoch, slotLength + 1 + digits, digits);
  writeDescending(stampBytes.getUint32(0), versionLength - 16, 8);
  writeDescending(stampBytes.getUint32(4), versionLength - 8, 8);
  return (lastVersion = String.fromCharCode(...codes)) as MemoryId;
}

function writeDescending(number: number, start: number, length: number): void {
  for (let at = start + length - 1, rest = number; at >= start; at--, rest = Math.floor(rest / 16))
    codes[at] = 'fedcba9876543210'.charCodeAt(rest & 15);
}

function numberAt(version: MemoryId, field: number): number {
  const start = slotLength + 1 + field * digits;
  let number = 0;
  for (let at = start; at < start + digits; at++) {
    const code = version.charCodeAt(at);
    number = 16 * number + 15 - (code < 97 ? code - 48 : code - 87);
  }
  return number;
}

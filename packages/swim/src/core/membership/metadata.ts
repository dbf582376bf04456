import { EngramError, hash64 } from '@engram/kernel';
import { isSameIdentity, noMetadata, type Identity, type Metadata } from './member.js';
import type { MemberRecord } from './member-table.js';
import type { ResolvedSwimOptions } from '../options.js';
import type { Claim, ClaimedMetadata } from '../transport/wire.js';

/** The metadata of one member, as stored in its record. */
export interface HeldMetadata {
  readonly metadata: Metadata;
  readonly metadataHash: Uint8Array | undefined;
}

const nothingHeld: HeldMetadata = { metadata: noMetadata, metadataHash: undefined };

/** Metadata for a claim: the value if it is small, otherwise its hash. */
export function claimedMetadata(
  metadata: Metadata,
  inlineBytesMax: number,
  hash: Uint8Array | undefined,
): ClaimedMetadata | undefined {
  const { version, bytes, bytesLength } = metadata;
  if (version === 0) return undefined;
  if (bytes && bytesLength <= inlineBytesMax) return { version, bytesLength, bytes, hash: undefined };
  return { version, bytesLength, bytes: undefined, hash: hash ?? metadataHash(bytes ?? new Uint8Array(0)) };
}

/**
 * True if a claim repeats the metadata that a member published. Compares all bytes, because a forger can match a
 * hash.
 */
export function isRepeated(
  { version, bytes, hash }: ClaimedMetadata,
  { member: { metadata }, metadataHash }: MemberRecord,
): boolean {
  return version === metadata.version && (bytes ? isEqual(bytes, metadata.bytes) : isEqual(hash, metadataHash));
}

export function ownMetadata(version: number, bytes: Uint8Array): Metadata & { readonly bytes: Uint8Array } {
  return { version, bytesLength: bytes.length, bytes: bytes.slice() };
}

/** Converts the metadata of a claim for the record. Reuses a value that was pulled before. */
export function heardMetadata({ metadata: claimed, generation }: Claim, known: MemberRecord | undefined): HeldMetadata {
  if (!claimed) return nothingHeld;
  const { version, bytesLength, hash } = claimed;
  const bytes = claimed.bytes ?? (isEqual(hash, known?.metadataHash) ? known?.member.metadata.bytes : undefined);
  if (bytes) return { metadata: { version, bytesLength, bytes }, metadataHash: hash };
  const last = lastValue(generation, known);
  return { metadata: { version, bytesLength, ...(last && last.bytesLength > 0 && { last }) }, metadataHash: hash };
}

/** Another generation is another process, which may have another role. */
function lastValue(generation: number, known: MemberRecord | undefined): Metadata | undefined {
  if (known?.member.generation !== generation) return undefined;
  const { metadata } = known.member;
  return metadata.bytes ? metadata : metadata.last;
}

/**
 * The metadata for a claim of another member under this identity. Such a claim does not contain the member's
 * metadata.
 */
export function metadataUnder(identity: Identity, known: MemberRecord | undefined): HeldMetadata {
  if (known && isSameIdentity(identity, known.member))
    return { metadata: known.member.metadata, metadataHash: known.metadataHash };
  return formerMetadata(identity, known);
}

/** The last metadata that the member published in this generation. Version 0 lets any newer value replace it. */
export function formerMetadata(
  { generation }: Pick<Identity, 'generation'>,
  known: MemberRecord | undefined,
): HeldMetadata {
  const last = lastValue(generation, known);
  if (!last) return nothingHeld;
  // The hash is that of the announced value, which may not have arrived.
  return {
    metadata: { ...last, version: 0 },
    metadataHash: last === known?.member.metadata ? known.metadataHash : undefined,
  };
}

/** Detects mixed-up versions, not forgery. Encryption keeps forgers out. */
export function metadataHash(bytes: Uint8Array): Uint8Array {
  const hash = new Uint8Array(8);
  new DataView(hash.buffer).setBigUint64(0, hash64(bytes));
  return hash;
}

export function isMetadataOf(bytes: Uint8Array, hash: Uint8Array): boolean {
  return isEqual(metadataHash(bytes), hash);
}

function isEqual(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a !== undefined && a.length === b?.length && a.every((byte, i) => byte === b[i]);
}

/**
 * Checks the size of metadata.
 * @throws EngramError `payload_too_large`
 */
export function checkMetadata(
  bytes: Uint8Array,
  { metadataBytesMax }: Pick<ResolvedSwimOptions, 'metadataBytesMax'>,
): void {
  if (bytes.length <= metadataBytesMax) return;
  throw new EngramError('payload_too_large', tooLarge('metadata', bytes.length, metadataBytesMax), {
    hint: 'Keep metadata to what others need for finding you; publish the rest elsewhere and put its address here.',
    details: { bytes: bytes.length, bytesMax: metadataBytesMax },
  });
}

/** `member` is given if the limit is not that of this node. */
export function tooLarge(what: string, bytes: number, bytesMax: number, member?: string): string {
  return `${what} of ${bytes} bytes is larger than the ${bytesMax} ${member === undefined ? 'allowed' : `that ${member} takes`}`;
}

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { hash64, type ClusterId } from '@engram/kernel';
import { findKey, keyIdBytes, usedKey, type Keyring, type RingKey } from '@engram/kernel/internal/node';
import { NonceSource, nonceBytes, type Nonce } from './nonce-source.js';

/**
 * A sealed packet:
 *
 *     2 bytes    "SE"
 *     1 byte     version
 *     4 bytes    first half of the hash of the cluster's name
 *     4 bytes    key id
 *     12 bytes   nonce: 8 random bytes, drawn at each start of the sender, and its counter
 *     ...        the packet, encrypted with AES-256-GCM
 *     16 bytes   tag
 *
 * The tag also covers everything before the packet, the full name of the cluster, and the context of the packet. No
 * packet is parsed before its tag is verified.
 */
export const sealVersion = 1;
const magic = [0x53, 0x45] as const;
const clusterTagBytes = 4;
const clusterAt = 3;
const keyIdAt = clusterAt + clusterTagBytes;
const nonceAt = keyIdAt + keyIdBytes;
export const sealHeaderBytes = nonceAt + nonceBytes;
export const sealTagBytes = 16;
/** Bytes that sealing adds to a packet. */
export const sealOverheadBytes = sealHeaderBytes + sealTagBytes;

/** The shortest packet that a node without a keyring rejects as `sealed`. */
export const knock: Uint8Array = Uint8Array.from(magic);

/** Why a received packet could not be opened. */
export type SealRejection =
  /** Not encrypted, and this node accepts only encrypted packets. */
  | 'not-sealed'
  /** Encrypted, and this node has no keyring. */
  | 'sealed'
  | 'too-large'
  | 'seal-version'
  | 'other-cluster'
  /** Encrypted with a key that is not in this node's keyring. */
  | 'unknown-key'
  /** The tag is wrong: the packet was changed, truncated, moved to another stream, or made without the key. */
  | 'not-authentic'
  /** Seen before, too old for the replay window, or sent by this node itself. */
  | 'replayed';

export type Opened =
  | { readonly kind: 'opened'; readonly bytes: Uint8Array; readonly nonce: Nonce }
  | { readonly kind: 'rejected'; readonly reason: SealRejection };

/** Encrypts and decrypts the packets of one cluster, for one start of one node. Does not detect replays. */
export class Seal {
  readonly #keyring: Keyring;
  readonly #cluster: Uint8Array;
  readonly #clusterTag: Uint8Array;
  readonly #nonces: NonceSource;

  constructor(keyring: Keyring, cluster: ClusterId, nonces: NonceSource = new NonceSource(randomBytes)) {
    this.#keyring = keyring;
    this.#cluster = Buffer.from(cluster, 'utf8');
    const tag = new Uint8Array(8);
    new DataView(tag.buffer).setBigUint64(0, hash64(cluster));
    this.#clusterTag = tag.subarray(0, clusterTagBytes);
    this.#nonces = nonces;
  }

  /** `context` is data that both sides know. The tag covers it, but it is not sent. */
  seal(bytes: Uint8Array, context: Uint8Array): Uint8Array {
    const { key, idBytes } = usedKey(this.#keyring);
    const sealed = Buffer.allocUnsafe(sealOverheadBytes + bytes.length);
    sealed.set(magic);
    sealed[2] = sealVersion;
    sealed.set(this.#clusterTag, clusterAt);
    sealed.set(idBytes, keyIdAt);
    this.#nonces.writeNext(sealed, nonceAt);
    // OpenSSL needs a new cipher for each nonce; Node cannot set a new nonce on an existing cipher.
    const cipher = createCipheriv('aes-256-gcm', key, sealed.subarray(nonceAt, sealHeaderBytes), {
      authTagLength: sealTagBytes,
    });
    cipher.setAAD(this.#covered(sealed.subarray(0, sealHeaderBytes), context));
    sealed.set(cipher.update(bytes), sealHeaderBytes);
    cipher.final();
    sealed.set(cipher.getAuthTag(), sealed.length - sealTagBytes);
    return sealed;
  }

  /** A packet of this cluster under no key. Every release rejects it as `unknown-key`. */
  refusal(): Uint8Array {
    const packet = new Uint8Array(sealOverheadBytes);
    packet.set([...magic, sealVersion, ...this.#clusterTag]);
    return packet;
  }

  /** True if this node itself sealed the packet, which was then sent back. */
  isOwn(nonce: Nonce): boolean {
    return this.#nonces.made(nonce);
  }

  /** Never throws, whatever the bytes are. */
  open(sealed: Uint8Array, context: Uint8Array): Opened {
    const refusal = this.#refusalByHeader(sealed);
    if (refusal) return { kind: 'rejected', reason: refusal };
    const ringKey = this.#keyOf(sealed);
    if (!ringKey) return { kind: 'rejected', reason: 'unknown-key' };
    const header = sealed.subarray(0, sealHeaderBytes);
    const nonce = header.subarray(nonceAt);
    const decipher = createDecipheriv('aes-256-gcm', ringKey.key, nonce, { authTagLength: sealTagBytes });
    decipher.setAAD(this.#covered(header, context));
    decipher.setAuthTag(sealed.subarray(sealed.length - sealTagBytes));
    const bytes = decipher.update(sealed.subarray(sealHeaderBytes, sealed.length - sealTagBytes));
    try {
      decipher.final();
    } catch {
      return { kind: 'rejected', reason: 'not-authentic' };
    }
    return { kind: 'opened', bytes, nonce: new ReceivedNonce(nonce) };
  }

  /** The nonce of a packet that was sealed here. */
  nonceOf(sealed: Uint8Array): Uint8Array {
    return sealed.slice(nonceAt, sealHeaderBytes);
  }

  /** Outside of a rotation, every packet has the key that this node uses too. */
  #keyOf(sealed: Uint8Array): RingKey | undefined {
    const used = usedKey(this.#keyring);
    if (used.idBytes.every((byte, at) => byte === sealed[keyIdAt + at])) return used;
    return findKey(this.#keyring, hexOf(sealed, keyIdAt, nonceAt));
  }

  #refusalByHeader(sealed: Uint8Array): SealRejection | undefined {
    if (!isSealed(sealed)) return 'not-sealed';
    if (sealed[2] !== sealVersion) return 'seal-version';
    if (sealed.length < sealOverheadBytes) return 'not-authentic';
    for (let i = 0; i < clusterTagBytes; i++) if (sealed[clusterAt + i] !== this.#clusterTag[i]) return 'other-cluster';
    return undefined;
  }

  /** The header has a fixed length and the name is preceded by its length, so no two inputs give the same bytes. */
  #covered(header: Uint8Array, context: Uint8Array): Uint8Array {
    const covered = Buffer.allocUnsafe(header.length + 1 + this.#cluster.length + context.length);
    covered.set(header);
    covered[header.length] = this.#cluster.length;
    covered.set(this.#cluster, header.length + 1);
    covered.set(context, header.length + 1 + this.#cluster.length);
    return covered;
  }
}

/** Checks only the first bytes, not whether the packet can be opened. */
export function isSealed(bytes: Uint8Array): boolean {
  return bytes[0] === magic[0] && bytes[1] === magic[1];
}

/** Decodes its parts on demand: datagrams need them, frames do not. */
class ReceivedNonce implements Nonce {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes.slice();
  }

  get sender(): string {
    return hexOf(this.bytes, 0, 8);
  }

  get counter(): number {
    return this.bytes.subarray(8).reduce((counter, byte) => counter * 256 + byte, 0);
  }
}

const hexOfByte = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

function hexOf(bytes: Uint8Array, from: number, to: number): string {
  let hex = '';
  for (let at = from; at < to; at++) hex += hexOfByte[bytes[at]!];
  return hex;
}

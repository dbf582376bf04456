import { createHmac, hkdfSync, randomBytes, timingSafeEqual } from 'node:crypto';
import type { ClusterId, NodeId } from '@engram/kernel';
import type { FrameStream } from './frame-stream.js';
import type { PeerEncryption } from './peer-encryption.js';

/** What one end of a call proves with a key. A proof is valid for this call only. */
export interface PeerStatement {
  readonly by: 'caller' | 'called';
  /** What the connection is for. */
  readonly channel: string;
  readonly clusterId: ClusterId;
  readonly caller: NodeId;
  readonly called: NodeId;
  /** Random texts that each end draws for this call only. */
  readonly callerNonce: string;
  readonly calledNonce: string;
}

/**
 * The keys that all nodes of a cluster share. Two nodes prove to each other that they hold one without sending it: each
 * signs the random text of the other with it. A proof is of no use to an eavesdropper in another call. By itself it does not
 * encrypt or protect what is sent afterwards, and it does not distinguish nodes that hold the same key.
 */
export class PeerKeys {
  /** Encrypts what follows the greetings, if the other node can. @internal */
  encryption: PeerEncryption | undefined;
  #keys: readonly Buffer[];
  readonly #streams = new Map<FrameStream, () => boolean>();
  /** Returns a text that was never used before. */
  readonly nonce: () => string;

  /**
   * @param secrets 32 random bytes each, at least one. The first one signs and all of them verify, so that a key can be
   *   replaced node by node.
   * @param nonce for simulations. @default 32 random bytes as text
   */
  constructor(secrets: readonly Uint8Array[], nonce: () => string = () => randomBytes(32).toString('base64url')) {
    this.#keys = secrets.map(derived);
    this.nonce = nonce;
  }

  /** Uses other secrets for calls that begin from now on. Streams that rest on a removed one end within five seconds. */
  replace(secrets: readonly Uint8Array[]): void {
    this.#keys = secrets.map(derived);
    for (const stream of this.#streams.keys()) this.#check(stream);
  }

  /** Ends an open stream once the proofs of its handshake are no longer valid. @internal */
  watch(stream: FrameStream, isValid: () => boolean): void {
    this.#streams.set(stream, isValid);
    void stream.flushed.then(() => this.#streams.delete(stream));
    this.#check(stream);
  }

  #check(stream: FrameStream): void {
    if (this.#streams.get(stream)!()) return;
    this.#streams.delete(stream);
    stream.drain('its key was removed');
  }

  /** The proof that goes with a statement, made with the first key. */
  prove(statement: PeerStatement): string {
    return bound(this.#keys[0]!, statement).toString('base64url');
  }

  /** Whether the proof was made for this statement with one of the keys. */
  isProven(statement: PeerStatement, proof: string | undefined): boolean {
    return this.#keyOf(statement, proof) !== undefined;
  }

  /** The key for TLS that goes with a valid proof. Both ends have it, also during a rotation. @internal */
  pskOf(statement: PeerStatement, proof: string): Buffer {
    return Buffer.from(hkdfSync('sha256', this.#keyOf(statement, proof)!, proof, 'engram TLS between nodes', 32));
  }

  #keyOf(statement: PeerStatement, proof: string | undefined): Buffer | undefined {
    const given = Buffer.from(proof ?? '', 'base64url');
    return this.#keys.find((key) => given.byteLength === 32 && timingSafeEqual(bound(key, statement), given));
  }
}

/** Other keys are derived from the same secrets for other purposes. */
function derived(secret: Uint8Array): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, '', 'engram calls between nodes', 32));
}

function bound(
  key: Buffer,
  { by, channel, clusterId, caller, called, callerNonce, calledNonce }: PeerStatement,
): Buffer {
  return createHmac('sha256', key)
    .update(JSON.stringify([by, channel, clusterId, caller, called, callerNonce, calledNonce]))
    .digest();
}

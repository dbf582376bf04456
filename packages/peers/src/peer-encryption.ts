/**
 * Two nodes that share a key continue their handshake in TLS. A node that offers it refuses one that does not.
 *
 * ```text
 * caller ── greeting, nonce ────────▶ called
 *        ◀─ greeting, nonce, proof ──
 *        ◀═══════ TLS handshake ════▶
 *        ══ proof ══════════════════▶
 *        ◀═ greeting ════════════════
 * ```
 *
 * The offer is a prefix of the nonce. Every release signs both nonces, so nobody without the key can remove an offer.
 */
import { EngramError, type NodeId } from '@engram/kernel';
import type { ByteStream } from './frame-socket.js';
import type { PeerStatement } from './peer-keys.js';

/** The TLS of a node. */
export interface PeerEncryption {
  /** False for a connection that certificates protect. */
  isNeededFor(connection: ByteStream): boolean;
  /** Continues a connection in TLS. The result can be written to at once. */
  start(connection: ByteStream, psk: Buffer, role: PeerStatement['by']): ByteStream;
}

/** The nonces of earlier releases are in base64url, which has no colon. */
export const tlsOffer = 'tls:';

export function bothOfferTls({ callerNonce, calledNonce }: Omit<PeerStatement, 'by'>): boolean {
  return callerNonce.startsWith(tlsOffer) && calledNonce.startsWith(tlsOffer);
}

/** The refusal of a peer that has proved its key, but offers no TLS. */
export function unencrypted(peer: NodeId): EngramError {
  return new EngramError(
    'invalid_argument',
    `${peer} does not encrypt its traffic, so it runs 0.3.0 or earlier: stop all nodes and start the new release on each, or upgrade in steps.`,
  );
}

/**
 * Two nodes that share a key continue their handshake in TLS if both offer it.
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
import type { NodeId } from '@engram/kernel';
import type { ByteStream } from './frame-socket.js';
import type { PeerStatement } from './peer-keys.js';

/** The TLS of a node. */
export interface PeerEncryption {
  /** False for a connection that certificates protect. */
  isNeededFor(connection: ByteStream): boolean;
  /** Continues a connection in TLS. The result can be written to at once. */
  start(connection: ByteStream, psk: Buffer, role: PeerStatement['by']): ByteStream;
  /** Called when a peer has proved its key, and with it whether it encrypts. Throws to refuse the peer. */
  negotiated(peer: NodeId, connection: ByteStream, isEncrypted: boolean): void;
}

/** A nonce without an offer is in base64url, which has no colon. */
export const tlsOffer = 'tls:';

export function bothOfferTls({ callerNonce, calledNonce }: Omit<PeerStatement, 'by'>): boolean {
  return callerNonce.startsWith(tlsOffer) && calledNonce.startsWith(tlsOffer);
}

import { ReplayGuard } from './replay-guard.js';
import { isSealed, sealOverheadBytes, type Seal, type SealRejection } from './seal.js';

export type DatagramOpened =
  | { readonly kind: 'opened'; readonly bytes: Uint8Array }
  | { readonly kind: 'rejected'; readonly reason: SealRejection };

/** Protects datagrams in transit. */
export interface DatagramGuard {
  seal(bytes: Uint8Array): Uint8Array;
  /** Never throws, whatever the bytes are. */
  open(bytes: Uint8Array): DatagramOpened;
}

/** No encryption. Encrypted datagrams get a rejection reason of their own, so that the operator learns the cause. */
export const plainDatagrams: DatagramGuard = {
  seal: (bytes) => bytes,
  open: (bytes) => (isSealed(bytes) ? { kind: 'rejected', reason: 'sealed' } : { kind: 'opened', bytes }),
};

/** Larger datagrams are refused before decryption, because the core would refuse them anyway. */
const sealedBytesMax = 8_192 + sealOverheadBytes;
/** Limit of the senders whose counters are remembered. Each start of a node counts as one; it takes about 200 bytes. */
const sendersMax = 16_384;
/** Separates datagrams from frames on streams, whose context starts with 1 or 2. */
const context = Uint8Array.of(0);

/** Encrypted datagrams. Each is accepted once. */
export function sealedDatagrams(seal: Seal, guard: ReplayGuard = new ReplayGuard(sendersMax)): DatagramGuard {
  return {
    seal: (bytes) => seal.seal(bytes, context),
    open(bytes) {
      if (bytes.length > sealedBytesMax) return { kind: 'rejected', reason: 'too-large' };
      const opened = seal.open(bytes, context);
      if (opened.kind === 'rejected') return opened;
      const isFresh = !seal.isOwn(opened.nonce) && guard.accept(opened.nonce.sender, opened.nonce.counter);
      return isFresh ? { kind: 'opened', bytes: opened.bytes } : { kind: 'rejected', reason: 'replayed' };
    },
  };
}

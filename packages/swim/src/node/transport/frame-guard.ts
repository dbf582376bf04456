import { randomBytes } from 'node:crypto';
import type { Opened, Seal, SealRejection } from './seal.js';
import { isSealed, sealOverheadBytes } from './seal.js';

export type FrameOpened =
  | { readonly kind: 'opened'; readonly bytes: Uint8Array }
  | { readonly kind: 'rejected'; readonly reason: SealRejection };

/** Protects the frames of one stream, seen from one side. */
export interface FrameGuard {
  /** The first bytes that the accepting side sends; empty on the opening side. */
  readonly handshake: Uint8Array;
  /** Length of the handshake that the opening side expects; 0 on the accepting side. */
  readonly greetingBytes: number;
  handshakeReceived(greeting: Uint8Array): void;
  seal(frame: Uint8Array): Uint8Array;
  open(frame: Uint8Array): FrameOpened;
}

export interface FrameGuards {
  /** Bytes that the protection adds to each frame. */
  readonly overheadBytes: number;
  /** The frame that tells an opener that its key is unknown here. */
  readonly refusal?: Uint8Array;
  open(): FrameGuard;
  accept(): FrameGuard;
}

const nothing = new Uint8Array(0);

/** No encryption. */
export const plainFrames: FrameGuards = {
  overheadBytes: 0,
  open: () => plainConversation,
  accept: () => plainConversation,
};

const plainConversation: FrameGuard = {
  handshake: nothing,
  greetingBytes: 0,
  handshakeReceived: () => undefined,
  seal: (frame) => frame,
  open: (frame) => (isSealed(frame) ? { kind: 'rejected', reason: 'sealed' } : { kind: 'opened', bytes: frame }),
};

export const challengeBytes = 16;

/**
 * Encrypted frames. The accepting side starts with a random challenge. Every frame is bound to the challenge, to its
 * direction and to its position in the stream. Answers are also bound to the first nonce of the opener. A recorded
 * stream is therefore useless everywhere, even after a restart has cleared the replay windows. No frame can be
 * omitted, repeated or moved to another stream.
 *
 *     opener                     acceptor
 *       | --- connect ------------> |
 *       | <------- challenge ------ |
 *       | --- sealed(0) ----------> |
 *       | <---------- sealed(0) --- |
 */
export function sealedFrames(seal: Seal, challenge: () => Uint8Array = () => randomBytes(challengeBytes)): FrameGuards {
  return {
    overheadBytes: sealOverheadBytes,
    refusal: seal.refusal(),
    open: () => new SealedConversation(seal, 'opener', undefined),
    accept: () => new SealedConversation(seal, 'acceptor', challenge()),
  };
}

type Side = 'opener' | 'acceptor';

class SealedConversation implements FrameGuard {
  readonly handshake: Uint8Array;
  readonly greetingBytes: number;
  readonly #seal: Seal;
  readonly #side: Side;
  #challenge: Uint8Array;
  /** Nonce of the opener's first frame. */
  #firstNonce: Uint8Array = nothing;
  #sealed = 0;
  #opened = 0;

  constructor(seal: Seal, side: Side, challenge: Uint8Array | undefined) {
    this.#seal = seal;
    this.#side = side;
    this.handshake = challenge ?? nothing;
    this.greetingBytes = challenge ? 0 : challengeBytes;
    this.#challenge = this.handshake;
  }

  handshakeReceived(greeting: Uint8Array): void {
    this.#challenge = greeting;
  }

  seal(frame: Uint8Array): Uint8Array {
    const sealed = this.#seal.seal(frame, this.#context(this.#side, this.#sealed++));
    if (this.#side === 'opener' && this.#sealed === 1) this.#firstNonce = this.#seal.nonceOf(sealed);
    return sealed;
  }

  open(frame: Uint8Array): FrameOpened {
    const other = this.#side === 'opener' ? 'acceptor' : 'opener';
    const opened: Opened = this.#seal.open(frame, this.#context(other, this.#opened));
    if (opened.kind === 'rejected') return opened;
    if (other === 'opener' && this.#opened === 0) this.#firstNonce = opened.nonce.bytes;
    this.#opened++;
    return { kind: 'opened', bytes: opened.bytes };
  }

  /**
   * Frames of the opener are not bound to its first nonce: the first frame carries it, and the position binds the
   * others to the first.
   */
  #context(side: Side, index: number): Uint8Array {
    // A kept stream can outlast 32 bits of position. The first byte has room for more.
    const first = (side === 'opener' ? 1 : 2) + 2 * Math.floor(index / 2 ** 32);
    const nonce = side === 'opener' ? nothing : this.#firstNonce;
    const context = new Uint8Array(5 + this.#challenge.length + nonce.length);
    context[0] = first;
    for (let at = 1; at < 5; at++) context[at] = index >>> (32 - 8 * at);
    context.set(this.#challenge, 5);
    context.set(nonce, 5 + this.#challenge.length);
    return context;
  }
}

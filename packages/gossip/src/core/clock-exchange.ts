import type { Instant } from '@engram/kernel';
import type { Copies } from './copies.js';
import { encodeMapMessage, type MapMessage } from './map-messages.js';
import type { SharedTime } from './shared-time.js';

export type ClockEffect =
  | { readonly kind: 'send'; readonly to: string; readonly bytes: Uint8Array }
  | { readonly kind: 'peer-reported'; readonly peer: string; readonly reason: string; readonly subject: 'clock' };

const none: readonly ClockEffect[] = [];

const skewReason = (aheadMs: number): string =>
  `its clock is at least ${Math.abs(aheadMs)} ms ${aheadMs > 0 ? 'ahead of' : 'behind'} that of this process. The map goes by one time in both, but a process that opens alone has only its own clock; synchronize the clocks`;

/** Tells the time of a map the clocks of its peers. A peer is asked when it sends something, so a quiet map needs no timer. */
export class ClockExchange {
  readonly #time: SharedTime;
  readonly #copies: Copies;

  constructor(time: SharedTime, copies: Copies) {
    this.#time = time;
    this.#copies = copies;
  }

  received(from: string, message: MapMessage, hasStepped: boolean, now: Instant): readonly ClockEffect[] {
    if (this.#copies.selves.has(from)) return none;
    const asksToClose = message.kind === 'ask' && !message.isOpening && !message.forTime;
    const offersToClose = message.kind === 'offer' && message.phase === 'closing';
    const isLeaving = (asksToClose || offersToClose) && this.#copies.phase !== 'opening';
    const isSelf = message.kind === 'offer' && message.id === this.#copies.id;
    if (isLeaving || isSelf) {
      this.#time.forget(from);
      return none;
    }
    if (message.kind !== 'offer') {
      const hasNews = message.kind === 'ask' && (message.isOpening || message.forTime === 'news');
      return this.#time.asks(from, hasNews, now, hasStepped) ? this.#ask(from, 'routine', now) : none;
    }
    if (!message.clock || typeof message.askedAt !== 'number') return none;
    const aheadMs = this.#time.heard(from, message.askedAt, message.clock, now);
    if (aheadMs === undefined) return none;
    return [{ kind: 'peer-reported', peer: from, reason: skewReason(aheadMs), subject: 'clock' }];
  }

  /** The questions that a change of the time has made due. */
  takeNews(now: Instant): readonly ClockEffect[] {
    return this.#time.takeNews().flatMap((peer) => this.#ask(peer, 'news', now));
  }

  #ask(to: string, forTime: 'routine' | 'news', at: Instant): readonly ClockEffect[] {
    if (this.#copies.phase === 'closing') return none;
    return [{ kind: 'send', to, bytes: encodeMapMessage({ kind: 'ask', isOpening: false, at, forTime }) }];
  }
}

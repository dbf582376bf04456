import type { Random } from '@engram/kernel';
import { LocalHealth } from './membership/local-health.js';
import type { Address } from './membership/member.js';
import type { RefusalCode, Rejection, RequestId, SwimEffect } from './messages.js';
import type { ResolvedSwimOptions } from './options.js';
import { newStats, type SwimCounters } from './stats.js';
import { PeerTerms } from './transport/terms.js';

/** `idle` before the first join. `superseded` is final. */
export type Phase = 'idle' | 'joined' | 'leaving' | 'left' | 'superseded';

/** State that all parts of one core share: options, random numbers, phase, local health and pending effects. */
export class SwimContext {
  readonly options: ResolvedSwimOptions;
  readonly random: Random;
  readonly health: LocalHealth;
  readonly peers: PeerTerms;
  readonly stats: SwimCounters = newStats();
  phase: Phase = 'idle';
  #effects: SwimEffect[] = [];

  constructor(options: ResolvedSwimOptions, random: Random, peers: PeerTerms = new PeerTerms(() => undefined)) {
    this.peers = peers;
    this.options = options;
    this.random = random;
    this.health = new LocalHealth(options.healthScoreMax);
  }

  /** True while this node sends and receives membership traffic. */
  get isActive(): boolean {
    return this.phase === 'joined' || this.phase === 'leaving';
  }

  emit(effect: SwimEffect): void {
    this.#effects.push(effect);
  }

  /** Returns the effects since the last call. */
  takeEffects(): readonly SwimEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  adjustHealth(by: number): void {
    if (this.health.adjust(by)) this.emit({ kind: 'health-changed', score: this.health.score });
  }

  complete(request: RequestId): void {
    this.emit({ kind: 'request-completed', request });
  }

  refuse(request: RequestId, code: RefusalCode, message: string): void {
    this.emit({ kind: 'request-refused', request, code, message });
  }

  /** Counts and reports a packet that was dropped as a whole, or a member that found no room. */
  reject(reason: Rejection, from: Address): void {
    this.count(reason);
    this.emit({ kind: 'rejected', reason, from });
  }

  /** Counts a dropped part of a packet, or an answer that was not sent. */
  count(reason: Rejection): void {
    this.stats.rejected[reason]++;
    this.stats.rejectedTotal++;
  }
}

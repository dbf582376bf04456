import { msBetween, nowMs } from '@engram/kernel';
import type { ReplicaCursor } from '../../core/shipping/primary-state.js';
import type { ReadBarrier } from './read-barrier.js';
import type { ReplicaParts } from './replica-parts.js';

/** Shorter than the absence after which a primary ends a claim, so that a consumer is told before its successor begins. */
const silenceMsMax = 1_500;
const surveyMs = 500;

/** Whether a follower takes the entries of this primary. */
export const isAttached = ({ mode }: ReplicaCursor): boolean => mode !== 'detached' && mode !== 'halted';

/** Whether this replica is in touch with its log, so that it would have heard if its consumers had been replaced. */
export class QuorumContact {
  readonly #parts: ReplicaParts;
  readonly #barrier: ReadBarrier;
  #confirmedAtMs = -Infinity;
  /** When the last survey began that a majority has answered. */
  #surveyedAtMs = -Infinity;
  #isSurveying = false;

  constructor(parts: ReplicaParts, barrier: ReadBarrier) {
    this.#parts = parts;
    this.#barrier = barrier;
  }

  /** After a silence, or a pause between two calls, it stays false until `renew`. The replica may have missed records. */
  holds(): boolean {
    const { replicas, clock } = this.#parts.settings;
    if (replicas.ids.length === 1) return true;
    if (this.#parts.driver.disk.isStalled || nowMs(clock) - this.#confirmedAtMs >= silenceMsMax) return false;
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, Math.min(this.#heardAtMs(), this.#majorityAtMs()));
    return true;
  }

  /** Whether this replica has heard from its primary, or as the primary from a majority, within this time. */
  isHeard(ms = silenceMsMax): boolean {
    const { replicas, clock } = this.#parts.settings;
    return replicas.ids.length === 1 || nowMs(clock) - this.#heardAtMs() < ms;
  }

  /** Waits for a primary, and catches up with it. */
  async renew(signal: AbortSignal): Promise<void> {
    const { settings, driver } = this.#parts;
    await driver.changes.until(() => driver.primary !== undefined && !driver.disk.isStalled, signal);
    const beganAtMs = nowMs(settings.clock);
    await this.#barrier.pass('consume', signal);
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, beganAtMs);
    this.#surveyedAtMs = Math.max(this.#surveyedAtMs, beganAtMs);
  }

  /** With more than three replicas, a follower and its primary can be a minority, so the follower has to ask the others. */
  #majorityAtMs(): number {
    const { settings, storage } = this.#parts;
    if (settings.replicas.ids.length <= 3 || storage.replica.reign) return Infinity;
    if (!this.#isSurveying && nowMs(settings.clock) - this.#surveyedAtMs >= surveyMs) void this.#survey();
    return this.#surveyedAtMs;
  }

  async #survey(): Promise<void> {
    const beganAtMs = nowMs(this.#parts.settings.clock);
    this.#isSurveying = true;
    const reports = await this.#barrier.survey('consume').catch(() => undefined);
    this.#isSurveying = false;
    if (reports) this.#surveyedAtMs = Math.max(this.#surveyedAtMs, beganAtMs);
  }

  /** When a follower last heard from its primary, or a primary from a majority. */
  #heardAtMs(): number {
    const { settings, storage, driver } = this.#parts;
    const { reign, following } = storage.replica;
    const now = settings.clock.now();
    const heardAt = following && driver.core!.partition(0)!.heardAt;
    if (heardAt !== undefined) return nowMs(settings.clock) - msBetween(heardAt, now);
    if (!reign) return -Infinity;
    const silences = [...reign.cursors.values()]
      .filter(isAttached)
      .map(({ node }) => driver.core!.silentForMs(node, now) ?? Infinity)
      .sort((a, b) => a - b);
    return nowMs(settings.clock) - (silences[Math.floor(settings.replicas.ids.length / 2) - 1] ?? Infinity);
  }
}

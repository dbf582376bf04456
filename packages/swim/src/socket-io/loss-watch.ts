import { after, nowMs, type Clock } from '@engram/kernel';
import type { Audience } from './audience.js';
import type { Notice } from './notices.js';

/** The server may have missed messages of other processes. */
export interface Loss {
  readonly reason: string;
  /** Clients that have connected after this time have missed nothing. @default Infinity */
  readonly untilMs?: number;
  /** The server was new, and so only its clients were owed anything. */
  readonly isAtStart?: boolean;
}

export interface LossWatchPorts {
  readonly clock: Clock;
  readonly audience: Audience;
  /** Is called every second, and brings the audience up to date. */
  onTick(): void;
  onLoss(loss: Loss): void;
}

/** A new server has this long to meet the others. */
export const startMs = 10_000;
const tickMs = 1_000;
/** How long the members may take to see each other again after a split. */
const settleMs = 15_000;
/** How long a member may have been silent before the others gave it up. */
const detectionMs = 20_000;

/**
 * Decides when the clients of an open server may have missed a message.
 *
 * A sender that lives says so itself. One that has ended while this process was stalled or cut off cannot, so its end
 * counts as a loss.
 */
export class LossWatch {
  readonly openedAtMs: number;
  readonly #ports: LossWatchPorts;
  readonly #timers = new Set<() => void>();

  constructor(ports: LossWatchPorts) {
    this.#ports = ports;
    this.openedAtMs = nowMs(ports.clock);
    this.#tickLater();
  }

  /** Ignores the kinds of later releases. */
  take(notice: Notice, from: string): void {
    const { clock, onLoss } = this.#ports;
    if (notice.kind === 'gap') onLoss({ reason: `${from} has dropped them` });
    if (notice.kind === 'met') {
      // The notice has taken time to arrive, so this is never too early.
      const untilMs = nowMs(clock) - notice.emittedMsAgo;
      const isAtStart = untilMs <= this.openedAtMs + startMs;
      onLoss({ reason: `${from} did not know this process`, untilMs, isAtStart });
    }
    if (notice.kind === 'was-away') this.#afterAbsence(nowMs(clock) - notice.awayMs - detectionMs);
  }

  stop(): void {
    for (const cancel of this.#timers) cancel();
  }

  #afterAbsence(sinceMs: number): void {
    const { audience, onLoss } = this.#ports;
    this.#after(settleMs, () => {
      if (audience.hasLostSince(sinceMs)) onLoss({ reason: 'a process has ended while this one could not be reached' });
    });
  }

  /** A member that has stayed would bring the news of an absence, so this matters only if none has. */
  #afterStall(stallMs: number, earlier: readonly string[]): void {
    const { audience, onLoss } = this.#ports;
    this.#after(Math.min(2 * stallMs, settleMs), () => {
      if (!earlier.some((name) => audience.present.includes(name)))
        onLoss({ reason: 'the other processes have ended while this one was stalled' });
    });
  }

  #tickLater(): void {
    const { clock, audience, onTick } = this.#ports;
    const dueAtMs = nowMs(clock) + tickMs;
    const earlier = audience.present;
    this.#after(tickMs, () => {
      const stallMs = nowMs(clock) - dueAtMs;
      if (stallMs >= tickMs && earlier.length > 0) this.#afterStall(stallMs, earlier);
      this.#tickLater();
      onTick();
    });
  }

  #after(ms: number, run: () => void): void {
    const cancel = after(this.#ports.clock, ms, () => {
      this.#timers.delete(cancel);
      run();
    });
    this.#timers.add(cancel);
  }
}

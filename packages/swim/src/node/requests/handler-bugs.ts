import { EngramError, nowMs, type Clock } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { isError } from '@engram/kernel/internal/realms';
import { emitWarning } from '@engram/kernel/internal/node';

/** A broken handler may fail at every request. */
const warningPauseMs = 10_000;
const topicsMax = 16;

/** Prints the stack of a handler's error, because the caller gets only its message. An `EngramError` is an answer, and no bug. */
export class HandlerBugs {
  readonly #clock: Clock;
  /** The topics that were printed in the present pause. */
  readonly #printed = new Set<string>();
  #quietUntilMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  warn(topic: string, error: unknown): void {
    const atMs = nowMs(this.#clock);
    if (error instanceof EngramError) return;
    if (atMs >= this.#quietUntilMs) {
      this.#printed.clear();
      this.#quietUntilMs = atMs + warningPauseMs;
    }
    if (this.#printed.has(topic) || this.#printed.size === topicsMax) return;
    this.#printed.add(topic);
    const handler = topic ? `the handler of the topic ${topic}` : 'the handler without a topic';
    const detail = isError(error) && typeof error.stack === 'string' ? error.stack : describeValue(error);
    emitWarning(`${handler} has thrown`, { code: 'ENGRAM_HANDLER_FAILED', detail });
  }
}

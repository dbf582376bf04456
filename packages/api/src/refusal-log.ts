import { plusMs, type Clock, type EngramError, type ErrorCode } from '@engram/kernel';
import { errorStatus } from '@engram/rpc';

type Write = (details: object, message: string) => void;

/** The part of a pino logger that refusals need. */
export interface RefusalLogger {
  warn?: Write;
  error: Write;
}

/** The refusals with one code and message since their last line. */
interface Repeats {
  count: number;
  /** The latest refusal, which the next line shows. */
  error: EngramError;
  about: object;
  cancel: () => void;
}

export const refusalsEveryMs = 10_000;
/** A message may name a space or a partition. Further messages of a code share one count. */
export const messagesMax = 10;

/** Whether a code reports a bug. The client is told to find its request id in the log, so each such failure gets a line. */
export function isBug(code: ErrorCode): boolean {
  return code === 'internal' || code === 'assertion_failed';
}

/** Whether the state of the node or its cluster is the cause, and neither the request nor a bug. */
export function isRefusal(code: ErrorCode): boolean {
  return errorStatus[code].http >= 500 && !isBug(code);
}

/**
 * Logs a refusal at once, and its repeats in one line every ten seconds, because an outage refuses thousands of requests a
 * second. Invariant: after `close`, the `count` of all lines adds up to the number of refusals.
 */
export class RefusalLog {
  readonly #log: RefusalLogger;
  readonly #clock: Clock;
  readonly #recent = new Map<ErrorCode, Map<string | undefined, Repeats>>();

  constructor(log: RefusalLogger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** @param about Names the request. */
  add(error: EngramError, about: object): void {
    const ofCode = this.#recent.getOrInsertComputed(error.code, () => new Map());
    const key = ofCode.has(error.message) || ofCode.size < messagesMax ? error.message : undefined;
    const known = ofCode.get(key);
    if (known !== undefined) {
      known.count += 1;
      known.error = error;
      known.about = about;
      return;
    }
    const repeats: Repeats = { count: 1, error, about, cancel: () => undefined };
    const writeOrForget = (): void => {
      if (repeats.count === 0) {
        ofCode.delete(key);
        return;
      }
      this.#write(repeats);
      repeats.cancel = this.#clock.schedule(plusMs(this.#clock.now(), refusalsEveryMs), writeOrForget);
    };
    ofCode.set(key, repeats);
    writeOrForget();
  }

  /** Writes the counts that are left. */
  close(): void {
    for (const repeats of this.#recent.values().flatMap((ofCode) => ofCode.values())) {
      repeats.cancel();
      if (repeats.count > 0) this.#write(repeats);
    }
    this.#recent.clear();
  }

  #write(repeats: Repeats): void {
    const { error, about, count } = repeats;
    const details = { ...about, code: error.code, count };
    repeats.count = 0;
    // Retryable errors are normal, for example while a cluster elects a primary, so they are not logged as errors.
    if (error.retryable) this.#log.warn?.(details, error.message);
    else this.#log.error({ err: error, ...details }, error.message);
  }
}

const brand = Symbol.for('engram.client.EngramError');

/** Why a call failed. The fields are those of the errors of a server, and of `EngramError` in the other packages. */
export class EngramError extends Error {
  // `instanceof` also holds for the errors of another copy of this package, such as its CommonJS build.
  static {
    Object.defineProperty(this.prototype, brand, { value: true });
    Object.defineProperty(this, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        return this === EngramError ? brand in Object(value) : Function.prototype[Symbol.hasInstance].call(this, value);
      },
    });
  }

  override readonly name = 'EngramError';
  /** Stable, such as `id_conflict`. Programs decide by this, not by the message. */
  readonly code: string;
  /** What to do next. */
  readonly hint: string;
  /** Whether the same call can succeed later, unchanged. */
  readonly retryable: boolean;
  /**
   * `requestId`, `node` and `space`, as far as they are known. After a write with `indeterminate`, the memory may be stored:
   * repeat the call with the same id.
   */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(
    code: string,
    message: string,
    options: {
      readonly hint: string;
      readonly retryable?: boolean;
      readonly details?: Readonly<Record<string, unknown>>;
      readonly cause?: unknown;
    },
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.hint = options.hint;
    this.retryable = options.retryable ?? false;
    this.details = options.details ?? {};
  }
}

export const notNodeHint = 'Check that the URL is that of an Engram node.';

export function notOfNode(message: string, cause?: unknown): EngramError {
  return new EngramError('internal', message, { hint: notNodeHint, cause });
}

/** Refuses a time for which `setTimeout` would fire at once. */
export function checkTimeout(timeoutMs: number, min = 0): void {
  if (timeoutMs >= min && timeoutMs < 2 ** 31) return;
  throw optionError(
    'timeoutMs',
    `must be milliseconds, from 1 to 2147483647, not ${String(timeoutMs)}`,
    'Give a number such as 10000.',
  );
}

export function optionError(
  name: string,
  complaint: string,
  hint = 'Correct it where the EngramClient is created.',
): EngramError {
  return new EngramError('invalid_options', `option ${name} ${complaint}`, {
    hint,
    details: { option: name },
  });
}

export function fieldError(field: string, message: string, hint: string): EngramError {
  return new EngramError('invalid_argument', message, { hint, details: { field } });
}

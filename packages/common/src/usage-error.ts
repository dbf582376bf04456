import { EngramError } from '@engram/kernel';

/** The command was called incorrectly. */
export class UsageError extends EngramError {
  constructor(message: string, hint: string) {
    super('invalid_argument', message, { hint });
  }
}

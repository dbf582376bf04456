import { EngramError } from '@engram/kernel';

/** The same error, which also says that the change may have been made. */
export function markIndeterminate(error: EngramError): EngramError {
  return new EngramError(error.code, error.message, {
    hint: error.hint,
    details: { ...error.details, indeterminate: true },
    cause: error,
  });
}

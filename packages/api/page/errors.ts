/** Errors in words for a user of the page, who has no client to configure and no call to repeat. */
import { EngramError } from '@engram/client';

export function errorOf(thrown: unknown): EngramError {
  if (thrown instanceof EngramError) return thrown;
  // The kernel has a class of its own, with the same fields.
  if (thrown instanceof Error && thrown.name === 'EngramError') return thrown as EngramError;
  return new EngramError('internal', 'The page has failed.', { hint: 'Load it again.', cause: thrown });
}

/** A mistake in a form. */
export function mistake(message: string, hint = ''): EngramError {
  return new EngramError('invalid_argument', message, { hint });
}

export function inWords(error: EngramError): { readonly message: string; readonly hint: string } {
  // When its time is over, the client wraps the error of its last attempt.
  const last = error.code === 'deadline_exceeded' && error.cause instanceof EngramError ? error.cause : error;
  if (last.message.includes('is a personal memory of another key'))
    return {
      message: 'This is a personal memory of another key. Nothing was changed.',
      hint: 'Only that key, or one with the role admin, can change it.',
    };
  const isUnanswered = /^no node respond/.test(last.message);
  const message = isUnanswered ? 'The node does not respond.' : sentence(last.message);
  // The hint of a last attempt that has changed nothing does not hold for the earlier ones.
  if (error.details['indeterminate'] === true)
    return { message, hint: 'It may have been done all the same. Try again: nothing is done twice.' };
  return { message, hint: isUnanswered ? 'Check that it runs.' : last.hint };
}

/** Messages of the server begin with a small letter and have no period. */
export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? '' : '.');
}

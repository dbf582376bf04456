import { constants } from 'node:os';
import { EngramError } from '../../errors.js';

/** V8 gives such errors no code, and native add-ons pass on the text of the system. */
const messages = /allocation failed|cannot allocate memory|could not allocate memory|out of memory|ENOMEM/i;

/** Whether an error says that an allocation has failed. */
export function isOutOfMemory(error: unknown): boolean {
  const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown };
  if (code === 'ENOMEM' || code === 'ERR_MEMORY_ALLOCATION_FAILED' || code === constants.errno.ENOMEM) return true;
  return typeof message === 'string' && messages.test(message);
}

/** The error for a failed allocation. @param doing Such as `reading FILE`. */
export function outOfMemory(doing: string, cause: unknown): EngramError {
  return new EngramError('capacity_exhausted', `${doing} failed: the process is out of memory (RAM)`, {
    hint: 'Give the process more RAM. The data on the disk is not affected.',
    details: { resource: 'ram' },
    cause,
  });
}

import { EngramError } from '@engram/kernel';
import type { ApiClient, BatchLine, WireError } from '../connection/api-client.js';
import type { Cli } from '../cli.js';
import type { Line } from './chunks.js';
import { mayHaveStored, retryableError, withRetries } from './retry.js';

export type Destination = Pick<ApiClient, 'storeLines'>;

/**
 * Puts the final result of each line into `results`. Lines that are refused with a retryable error are sent again. Rejects if the node is
 * full, because it would refuse the following chunks too.
 */
export function send(
  cli: Cli,
  destination: Destination,
  all: readonly Line[],
  results: Map<Line, BatchLine>,
): Promise<void> {
  /** When the first attempt began that may have stored a line which is still open. */
  let unsureSinceMs: number | undefined;
  return withRetries(cli, async () => {
    const open = all.filter((line) => !results.has(line));
    if (open.length === 0) return;
    let refusal: WireError | undefined;
    let full: WireError | undefined;
    const [lines, beganMs] = [open.map(({ json }) => json), cli.now()];
    const answers = await destination
      .storeLines(lines, unsureSinceMs === undefined ? undefined : beganMs - unsureSinceMs)
      .catch((error: unknown) => {
        if (mayHaveStored(error)) unsureSinceMs ??= beganMs;
        throw error;
      });
    if (answers.some(({ error }) => error?.indeterminate === true)) unsureSinceMs ??= beganMs;
    for (const result of answers)
      if (result.error?.code === 'capacity_exhausted') full ??= result.error;
      else if (result.error?.retryable === true) refusal = result.error;
      else results.set(open[result.line - 1]!, result);
    if (full !== undefined)
      throw new EngramError('capacity_exhausted', full.message, { ...(full.hint && { hint: full.hint }) });
    if (refusal !== undefined) throw retryableError(refusal);
  });
}

/** For the launcher, which calls it before the program is loaded. */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { checkAhead } from '@engram/memory/internal/check-ahead';

/**
 * Lets a spare core check the store of `engram start`. The configuration is not read yet, so a directory that only a file names is
 * checked later. A wrong guess costs nothing but the work.
 */
export function headStart(args: readonly string[], checkWorker: URL): void {
  if (args[0] !== 'start' || availableParallelism() < 2) return;
  const { values } = parseArgs({
    args: [...args],
    strict: false,
    options: { 'data-dir': { type: 'string', short: 'd' } },
  });
  checkAhead(join(String(values['data-dir'] ?? process.env['ENGRAM_NODE_DATA_DIR'] ?? 'data'), 'store'), checkWorker);
}

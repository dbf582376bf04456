import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import type { SalvageReport } from '@engram/replication';
import { jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { readableBytes } from '@engram/terminal/tables';

interface SalvageCommandOptions {
  readonly dataDir: string;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly json?: boolean;
}

export function walSalvageCommand(program: Command, cli: Cli): void {
  program
    .command('wal-salvage')
    .description('salvage the readable part of a damaged write-ahead log; damaged files are moved aside, not deleted')
    .requiredOption('-d, --data-dir <dir>', 'data directory of the node, which must be stopped')
    .option('--dry-run', 'print the plan without changing anything')
    .option('--force', 'also for a node of a cluster, whose other nodes have its data')
    .option('--json', 'print JSON for scripts')
    .action((options: SalvageCommandOptions) => salvage(cli, options));
}

export async function salvage(cli: Cli, { dataDir, dryRun, force, json }: SalvageCommandOptions): Promise<void> {
  const root = resolve(dataDir);
  if (!existsSync(join(root, 'wal')))
    throw new UsageError(
      `${root} holds no write-ahead log`,
      'Name the data directory of a node with --data-dir: the directory that contains `wal`.',
    );
  const { clusterOfDirectory, salvageDataDirectory } = await import('./salvage-data-directory.js');
  const cluster = dryRun === true || force === true ? undefined : await clusterOfDirectory(root);
  if (cluster !== undefined)
    throw new UsageError(
      `this node belongs to cluster ${cluster}; what a salvage loses would be missing from its replicas`,
      'Give it an empty data directory instead: the other nodes have its data. If they have not, add --force.',
    );
  const report = await salvageDataDirectory(root, { dryRun: dryRun === true });
  print(cli.stdout, json === true ? jsonText(report) : describe(report));
}

function describe({ needed, dryRun, resumed, entriesKept, losses, damagedDirectory, moved }: SalvageReport): string {
  const finished = resumed ? ['An interrupted salvage was finished first.'] : [];
  if (!needed) return `The log is intact: ${entriesKept} entries. Nothing was changed.`;
  const would = dryRun ? 'would be' : 'were';
  return [
    ...finished,
    `${entriesKept} entries can be read and ${would} kept.`,
    ...losses.map(
      ({ file, offset, bytes, reason, firstLsn, lastLsn }) =>
        `unreadable: ${file} at ${offset}, ${bytes === 0 ? 'the whole file' : readableBytes(bytes)}: ${reason}${lostEntries(firstLsn, lastLsn)}`,
    ),
    ...(moved.length === 0
      ? []
      : [`${moved.join(', ')} ${would} moved to ${damagedDirectory ?? 'a directory beside the log'}.`]),
    dryRun
      ? 'Nothing was changed. Run it without --dry-run to do it.'
      : 'Start the node again. Entries named above are lost unless the store had applied them before; the start says which.',
  ].join('\n');
}

function lostEntries(first: number | undefined, last: number | undefined): string {
  if (first === undefined) return ' (no entry)';
  if (last === undefined) return ` (entries from ${first} on)`;
  return first === last ? ` (entry ${first})` : ` (entries ${first} to ${last})`;
}

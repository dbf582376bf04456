import { EngramError } from '@engram/kernel';
import type { Command } from 'commander';
import pRetry from 'p-retry';
import type { RestorePlan } from '@engram/backup/copies';
import type { Wire } from '@engram/api/http/types';
import type { ApiClient } from './api-client.js';
import { verifyWithProgress } from './backup-verify.js';
import { jsonText, print, type Cli } from './cli.js';
import { withClient, withRemoteOptions, type RemoteOptions } from './remote.js';
import { readableBytes } from './tables.js';

interface RestoreOptions extends RemoteOptions {
  readonly from: string;
  readonly keyFile?: string;
  readonly to?: string;
}

/** Large enough that a quorum is asked rarely, and small enough for an answer within a fraction of a second. */
const pieceBytes = 2 ** 20;
/** Together with the pauses, the retries outlast a failover. */
const retries = 20;

export function restoreCommand(program: Command, cli: Cli): void {
  withRemoteOptions(program.command('restore'))
    .description('restore a backup into an empty cluster or node, whatever its size')
    .requiredOption('--from <place>', 'the directory of the backup on this machine, or s3://bucket/prefix/ID')
    .option('--key-file <file>', 'the key of an encrypted copy')
    .option(
      '--to <moment>',
      'return to this moment, such as 2026-12-24T14:15:00Z or latest; --from is then the backup.directory of a node that archives the log, or a copy of it',
    )
    .addHelpText(
      'after',
      '\nThe backup is checked first, and nothing is written if it is damaged. An interrupted restore continues where it\nwas when the command is repeated. Keep clients away until it has ended.',
    )
    .action((options: RestoreOptions) => withClient(cli, options, (client) => restore(cli, client, options)));
}

export async function restore(cli: Cli, client: ApiClient, options: RestoreOptions): Promise<void> {
  const plan = await planOf(options);
  await restorePlan(cli, client, plan);
  const archive = plan.to === undefined ? '' : ' and the archive';
  print(
    cli.stdout,
    options.json === true
      ? jsonText({ snapshot_id: plan.backup, status: 'complete', taken_at: plan.shows })
      : `restored ${plan.backup}${archive}: everything acknowledged before ${plan.shows}`,
  );
}

/** Which files a restore needs. @throws EngramError `invalid_argument` when there is no such backup or moment */
export async function planOf({ from, keyFile, to }: Omit<RestoreOptions, keyof RemoteOptions>): Promise<RestorePlan> {
  const { openCopy, openShelf, planOfBackup, planToMoment } = await import('@engram/backup/copies');
  if (to === undefined) return planOfBackup(await openCopy(from, keyFile));
  return planToMoment(openShelf(from, keyFile), to);
}

/** Checks everything that a restore needs, then writes it through a node. */
export async function restorePlan(cli: Cli, client: ApiClient, plan: RestorePlan): Promise<void> {
  const { readPart } = await import('@engram/backup/copies');
  const { neededFrames } = await import('@engram/backup/contents');
  const { Progress } = await import('./progress.js');
  // Fails at once when the node is unreachable.
  await client.status();
  for (const { files } of plan.sources) await verifyWithProgress(cli, files);
  const note = (body: object): Promise<Wire<'Restore'>> =>
    retrying(cli, () =>
      client.postCluster('restore', { snapshot_id: plan.backup, ...(plan.to && { to: plan.to }), ...body }),
    );
  const parts = plan.sources.flatMap(({ files, manifest, needs }) =>
    manifest.parts.map((part) => ({ files, part, needs })),
  );
  const { parts_done: done } = await note({});
  if (done > 0) print(cli.stderr, `continues after part ${done} of ${parts.length}`);
  const progress = new Progress(cli, { label: 'restoring', total: plan.bytes, format: readableBytes });
  let bytes = parts.slice(0, done).reduce((sum, { part }) => sum + part.bytes, 0);
  try {
    for (const [index, { files, part, needs }] of parts.entries()) {
      if (index < done) continue;
      for await (const frames of readPart(files, part, pieceBytes)) {
        const needed = needs === undefined ? frames : neededFrames(frames, needs);
        const restored =
          needed.length > 0 ? await retrying(cli, () => client.restoreOperations(plan.backup, needed)) : undefined;
        for (const { space, from, to } of restored?.lowered ?? [])
          print(
            cli.stderr,
            `warning: there are too few nodes for ack=${from}, so space ${space} has ack=${to}; with more, run: engram spaces set ${space} --ack ${from}`,
          );
        bytes += frames.length;
        progress.update(bytes, readableBytes(bytes));
      }
      await note({ parts_done: index + 1 });
    }
    await note({ parts_done: parts.length, done: true });
  } catch (error) {
    print(cli.stderr, 'the restore is not complete; run the same command again to continue it');
    throw error;
  } finally {
    progress.stop();
  }
}

/** Repeating is harmless: what is there already stays as it is. */
function retrying<Result>(cli: Cli, attempt: () => Promise<Result>): Promise<Result> {
  const mayPass = (error: unknown): boolean => error instanceof EngramError && error.retryable;
  return pRetry(attempt, {
    retries,
    minTimeout: 0,
    signal: cli.interrupted,
    shouldRetry: ({ error }) => mayPass(error),
    onFailedAttempt: async ({ error, attemptNumber, retriesLeft }) => {
      if (retriesLeft > 0 && mayPass(error))
        await cli.pause(Math.min(5_000, 100 * 2 ** attemptNumber), cli.interrupted);
    },
  });
}

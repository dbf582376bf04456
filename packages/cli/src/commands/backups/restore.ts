import { EngramError, parseDuration } from '@engram/kernel';
import { Option, type Command } from 'commander';
import type { RestorePlan } from '@engram/backup/copies';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { UsageError } from '@engram/common/usage-error';
import { idOf } from './backup.js';
import { verifyWithProgress } from './backup-verify.js';
import { ask, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withRetries } from '@engram/import/retry';
import { chooseNode } from '../connection/choose-node.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import type { EmptiedSpace } from './restored-ttls.js';
import { readableBytes, readableDuration } from '@engram/terminal/tables';

interface RestoreOptions extends RemoteOptions {
  readonly from: string;
  readonly keyFile?: string;
  readonly to?: string;
}

interface RestoreFlags extends Omit<RestoreOptions, 'from'> {
  readonly from?: string;
  readonly source?: string;
  readonly snapshot?: string;
}

/** Large enough that a quorum is asked rarely, and small enough for an answer within a fraction of a second. */
const pieceBytes = 2 ** 20;
/** Together with the pauses, the retries outlast a failover. */
const retries = 20;
/** How long a restore that would empty a space stays open where there is no terminal to ask on. */
const warningMs = 30_000;

export function restoreCommand(program: Command, cli: Cli): void {
  withRemoteOptions(program.command('restore'))
    .description('restore a backup into an empty cluster or node, whatever its size')
    .option('--from <place>', 'the directory of the backup on this machine, or s3://bucket/prefix/ID')
    .addOption(new Option('--source <place>', 'the same as --from').conflicts('from'))
    .addOption(
      new Option('--snapshot <id>', 'restore this backup; --from is then the place that it was exported to').conflicts(
        'to',
      ),
    )
    .addOption(new Option('--skip-wal', 'replay no archived log, which is the default without --to').conflicts('to'))
    .option('--key-file <file>', 'the key of an encrypted copy')
    .option(
      '--to <moment>',
      'return to this moment, such as 2026-12-24T14:15:00Z or latest; --from is then the backup.directory of a node that archives the log, or a copy of it',
    )
    .addHelpText(
      'after',
      '\nThe backup is checked first, and nothing is written if it is damaged. An interrupted restore continues where it\nwas when the command is repeated. Keep clients away until it has ended. No memory expires until then.',
    )
    .action(async (flags: RestoreFlags) => {
      const options = { ...flags, from: await placeOf(flags) };
      await withClient(cli, await chooseNode(cli, options, 'never'), (client) => restore(cli, client, options));
    });
}

async function placeOf({ source, from = source, snapshot }: RestoreFlags): Promise<string> {
  if (from === undefined)
    throw new UsageError(
      "required option '--from <place>' not specified",
      'Name the directory of the backup, or its place in S3.',
    );
  return snapshot === undefined ? from : (await import('@engram/backup/copies')).locationOf(from, idOf(snapshot));
}

export async function restore(cli: Cli, client: ApiClient, options: RestoreOptions): Promise<void> {
  const plan = await planOf(options);
  await checkPlan(cli, client, plan);
  const emptied = await (await import('./restored-ttls.js')).emptiedSpaces(plan, Date.now());
  for (const { space, ttlMs, memories, expired } of emptied)
    print(
      cli.stderr,
      `warning: space ${space} has a ttl of ${readableDuration(ttlMs)}, so ${expired} of its ${memories} memories expire as soon as the restore ends`,
    );
  await writePlan(cli, client, plan);
  await incomplete(cli, async () => {
    if (emptied.length > 0) await noteWritten(cli, client, plan);
    await waitForOperator(cli, client, emptied);
    await note(cli, client, plan, { parts_done: partsOf(plan).length, done: true });
  });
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

/** Checks everything that a restore needs. */
export async function checkPlan(cli: Cli, client: ApiClient, plan: RestorePlan): Promise<void> {
  // Fails at once when the node is unreachable.
  await client.status();
  for (const { files } of plan.sources) await verifyWithProgress(cli, files);
}

/** Writes all parts through a node. It does not end the restore, so no memory expires yet. */
export async function writePlan(cli: Cli, client: ApiClient, plan: RestorePlan): Promise<void> {
  const { readPart } = await import('@engram/backup/copies');
  const { neededFrames } = await import('@engram/backup/contents');
  const { Progress } = await import('@engram/terminal/progress');
  const parts = partsOf(plan);
  const { parts_done: done } = await note(cli, client, plan, {});
  if (done > 0) print(cli.stderr, `continues after part ${done} of ${parts.length}`);
  const progress = new Progress(cli, { label: 'restoring', total: plan.bytes, format: readableBytes });
  let bytes = parts.slice(0, done).reduce((sum, { part }) => sum + part.bytes, 0);
  await incomplete(cli, async () => {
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
      await note(cli, client, plan, { parts_done: index + 1 });
    }
  }).finally(() => progress.stop());
}

function partsOf({ sources }: RestorePlan) {
  return sources.flatMap(({ files, manifest, needs }) => manifest.parts.map((part) => ({ files, part, needs })));
}

function note(cli: Cli, client: ApiClient, { backup, to }: RestorePlan, body: object): Promise<Wire<'Restore'>> {
  return retrying(cli, () => client.postCluster('restore', { snapshot_id: backup, ...(to && { to }), ...body }));
}

/** Lets the operator change policies. */
async function noteWritten(cli: Cli, client: ApiClient, plan: RestorePlan): Promise<void> {
  await note(cli, client, plan, { parts_done: partsOf(plan).length, written: true });
}

/** Says how to go on if the work fails. */
async function incomplete(cli: Cli, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    print(cli.stderr, 'the restore is not complete; run the same command again to continue it');
    throw error;
  }
}

/** Leaves time to change a ttl while all parts are written and nothing expires yet. */
async function waitForOperator(cli: Cli, client: ApiClient, emptied: readonly EmptiedSpace[]): Promise<void> {
  const spaces: string[] = [];
  for (const { space, ttlMs } of emptied) {
    // A key that may restore need not be allowed to read the policy.
    const present = await client.space(space).catch(() => undefined);
    if (present === undefined || (present.policy.ttl !== undefined && parseDuration(present.policy.ttl) <= ttlMs))
      spaces.push(space);
  }
  if (spaces.length === 0) return;
  print(cli.stderr, 'all parts are written; to keep the memories that are about to expire, run now:');
  for (const space of spaces) print(cli.stderr, `  engram spaces set ${space} --ttl default --url ${client.url}`);
  if (cli.stderr.isTTY === true && (cli.stdin as { readonly isTTY?: boolean }).isTTY === true) {
    if (/^y(es)?$/i.test(await ask(cli, 'End the restore, and let memories expire? [y/N] '))) return;
    throw new EngramError('precondition_failed', 'The restore was not ended, so no memory expires.');
  }
  print(cli.stderr, `the restore ends in ${readableDuration(warningMs)}; interrupt it to keep it open`);
  await cli.pause(warningMs, cli.interrupted);
  cli.interrupted.throwIfAborted();
}

/** Repeating is harmless: what is there already stays as it is. */
function retrying<Result>(cli: Cli, attempt: () => Promise<Result>): Promise<Result> {
  return withRetries(cli, attempt, retries);
}

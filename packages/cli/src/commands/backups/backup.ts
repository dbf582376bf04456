import { EngramError } from '@engram/kernel';
import { Option, type Command } from 'commander';
import type { BackupFiles } from '@engram/backup/copies';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { DrillOptions } from './backup-drill.js';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { counted } from '@engram/common/missing';
import { readCount, readDuration, withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { oneLine, readableBytes, renderTable } from '@engram/terminal/tables';
import { verifyWithProgress } from './backup-verify.js';

/** How often the progress of a backup is asked for. */
const pollMs = 250;

interface CreateOptions extends RemoteOptions {
  readonly description?: string;
  readonly wait: boolean;
}

interface FromOptions extends RemoteOptions {
  readonly from?: string;
  readonly keyFile?: string;
}

interface ExportOptions extends FromOptions {
  readonly destination: string;
  readonly snapshot?: string;
  readonly verify: boolean;
}

interface SyncOptions {
  readonly from: string;
  readonly destination: string;
  readonly keyFile?: string;
  readonly json?: boolean;
}

interface PruneOptions extends RemoteOptions {
  readonly keep: number;
  readonly olderThan?: number;
  readonly dryRun?: boolean;
}

export function backupCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const backup = program.command('backup').description('create and manage backups of the cluster');
  withRemoteOptions(backup.command('create'))
    .description('back up the cluster to backup.directory of the contacted node')
    .option('-d, --description <text>', 'what the backup is for')
    .option('--no-wait', 'return at once; `engram backup status` shows its progress')
    .action((options: CreateOptions) => withClient(cli, options, (client) => create(cli, client, options)));
  withRemoteOptions(backup.command('list'))
    .description('list the backups on the contacted node, newest first')
    .action((options: RemoteOptions) => withClient(cli, options, (client) => list(cli, client, options)));
  withRemoteOptions(backup.command('status'))
    .description('show the state of a backup; exits 0 complete, 3 running, 1 failed or interrupted')
    .argument('[id]', 'the backup (default: the latest)')
    .action((id: string | undefined, options: RemoteOptions) =>
      withClient(cli, options, async (client) => exit(await status(cli, client, id, options))),
    );
  withRemoteOptions(backup.command('verify'))
    .description('verify the checksums of all files of a backup')
    .argument('[id]', 'a backup on the contacted node (default: the latest complete one)')
    .option(
      '--from <place>',
      'a copy instead, in a directory of this machine or at s3://bucket/prefix/ID; needs no node',
    )
    .option('--key-file <file>', 'the key of an encrypted copy')
    .action((id: string | undefined, options: FromOptions) =>
      withFiles(cli, id, options, (files) => verifyFiles(cli, files, options)),
    );
  withRemoteOptions(backup.command('export'))
    .description('copy a backup to a directory of this machine or to an S3-compatible store, and check the copy')
    .argument('[id]', 'a backup on the contacted node (default: the latest complete one)')
    .requiredOption(
      '--destination <place>',
      'a directory, or s3://bucket/prefix; the copy gets the id as its name there',
    )
    .option('--snapshot <id>', 'the same as the argument')
    .option('--from <place>', 'a copy to copy again, instead of a backup on a node')
    .option('--key-file <file>', 'encrypt the copy with this key: 32 bytes in Base64')
    .option('--no-verify', 'do not read the copy back')
    .addHelpText('after', '\nAn interrupted export continues when the command is repeated.')
    .action((id: string | undefined, options: ExportOptions) => {
      if (id !== undefined && options.snapshot !== undefined)
        throw new UsageError('a backup id cannot be combined with --snapshot', 'Name the backup once.');
      return withFiles(cli, id ?? options.snapshot, { ...options, keyFile: undefined }, (files) =>
        exportFiles(cli, files, options),
      );
    });
  backup
    .command('sync')
    .description('copy missing backups and log archives from a directory to another location')
    .requiredOption('--from <directory>', 'backup.directory of a node, on this machine')
    .requiredOption('--destination <place>', 'a directory, or s3://bucket/prefix')
    .option('--key-file <file>', 'encrypt the copies with this key: 32 bytes in Base64')
    .option('--json', 'print JSON for scripts')
    .action((options: SyncOptions) => sync(cli, options));
  withRemoteOptions(backup.command('drill'))
    .description('restore a backup into new nodes on this machine, compare every memory, and remove the nodes again')
    .argument('[id]', 'a backup on the contacted node (default: the latest complete one)')
    .option('--from <place>', 'a copy instead, as for `engram restore`; needs no node')
    .option('--key-file <file>', 'the key of an encrypted copy')
    .option('--to <moment>', 'a moment in the archive of the log, as for `engram restore`; needs --from')
    .addOption(new Option('--nodes <count>', 'how many nodes to restore into').argParser(readCount).default(1))
    .option('--scratch <directory>', 'where their data is written (default: the temporary directory)')
    .action(async (id: string | undefined, options: DrillOptions) => {
      const { drill } = await import('./backup-drill.js');
      if (options.to !== undefined && options.from === undefined)
        throw new UsageError('--to needs --from', 'Name the backup.directory of the node that archives the log.');
      if (options.from !== undefined && id === undefined) return drill(cli, undefined, options);
      return withFiles(cli, id, options, (files) => drill(cli, files, options));
    });
  withRemoteOptions(backup.command('prune'))
    .description('remove old and interrupted backups from the contacted node')
    .addOption(new Option('--keep <count>', 'keep the newest complete ones').argParser(readCount).makeOptionMandatory())
    .addOption(
      new Option('--older-than <duration>', 'of the others, remove only those older than this, such as 30d').argParser(
        readDuration,
      ),
    )
    .option('--dry-run', 'only say what would be removed')
    .action((options: PruneOptions) => withClient(cli, options, (client) => prune(cli, client, options)));
}

async function create(cli: Cli, client: ApiClient, { description, wait, json }: CreateOptions): Promise<void> {
  let backup = await client.postCluster<Wire<'Backup'>>('backup/snapshot', { ...(description && { description }) });
  if (wait) {
    const { Progress } = await import('@engram/terminal/progress');
    const progress = new Progress(cli, { label: 'backing up', total: backup.partitions, format: String });
    while (backup.status === 'running') {
      await cli.pause(pollMs, cli.interrupted);
      cli.interrupted.throwIfAborted();
      backup = await client.getCluster(`backup/snapshot/${backup.snapshot_id}/status`);
      progress.update(backup.partitions_done, `partitions, ${readableBytes(backup.bytes)}`);
    }
    progress.stop();
  }
  if (backup.status === 'failed' || backup.status === 'interrupted')
    throw new EngramError(
      'unavailable',
      `The backup ${backup.snapshot_id} has failed: ${backup.error ?? 'interrupted'}`,
      {
        hint: 'Nothing of it can be restored. Make another one.',
      },
    );
  print(
    cli.stdout,
    json === true
      ? jsonText(backup)
      : backup.status === 'running'
        ? `${backup.snapshot_id} has begun; \`engram backup status ${backup.snapshot_id}\` shows its progress`
        : `${backup.snapshot_id}: everything acknowledged before ${backup.taken_at}, ${readableBytes(backup.bytes)}`,
  );
}

async function list(cli: Cli, client: ApiClient, { json }: RemoteOptions): Promise<void> {
  const { snapshots } = await client.getCluster<Wire<'BackupList'>>('backup/snapshots');
  if (json === true) return print(cli.stdout, jsonText(snapshots));
  if (snapshots.length === 0) return print(cli.stdout, 'this node has no backups; `engram backup create` makes one');
  print(cli.stdout, tableOf(snapshots));
}

async function status(cli: Cli, client: ApiClient, id: string | undefined, { json }: RemoteOptions): Promise<number> {
  const backup = await client.getCluster<Wire<'Backup'>>(
    `backup/snapshot/${id === undefined ? (await latest(client, () => true)).snapshot_id : idOf(id)}/status`,
  );
  print(cli.stdout, json === true ? jsonText(backup) : tableOf([backup]));
  if (json !== true && backup.error !== undefined) print(cli.stderr, backup.error);
  if (backup.status === 'complete') return exitCodes.ok;
  return backup.status === 'running' ? exitCodes.partial : exitCodes.failed;
}

/** Opens the backup that the options name: a copy, or one on a node. */
async function withFiles(
  cli: Cli,
  id: string | undefined,
  options: RemoteOptions & { readonly from?: string; readonly keyFile?: string | undefined },
  action: (files: BackupFiles) => Promise<void>,
): Promise<void> {
  const { from, keyFile } = options;
  if (from !== undefined && id !== undefined)
    throw new UsageError('a backup id cannot be combined with --from', 'Name the backup, or its location with --from.');
  if (from !== undefined) return action(await (await import('@engram/backup/copies')).openCopy(from, keyFile));
  await withClient(cli, options, async (client) => {
    const chosen = id ?? (await latest(client, ({ status: state }) => state === 'complete')).snapshot_id;
    await action(filesOnNode(client, idOf(chosen)));
  });
}

async function sync(cli: Cli, { from, destination, keyFile, json }: SyncOptions): Promise<void> {
  const { openShelf, syncBackups } = await import('@engram/backup/copies');
  const source = openShelf(from, undefined);
  if ((await source.ids('backups')).length === 0)
    throw new UsageError(`there is no complete backup in ${from}`, 'Name the backup.directory of a node.');
  const { backups, increments } = await syncBackups(source, openShelf(destination, keyFile), () =>
    cli.interrupted.throwIfAborted(),
  );
  print(
    cli.stdout,
    json === true
      ? jsonText({ backups, archive_parts: increments, destination })
      : `copied ${backups} backups and ${increments} parts of the archive to ${destination}`,
  );
}

async function exportFiles(cli: Cli, files: BackupFiles, options: ExportOptions): Promise<void> {
  const { destination, keyFile, verify, json } = options;
  const [{ bytesOf, exportBackup, locationOf, openCopy }, { Progress }] = await Promise.all([
    import('@engram/backup/copies'),
    import('@engram/terminal/progress'),
  ]);
  let progress: InstanceType<typeof Progress> | undefined;
  const { manifest, partsKnown } = await exportBackup(
    files,
    (id) => openCopy(locationOf(destination, id), keyFile),
    (bytes, { parts }) => {
      cli.interrupted.throwIfAborted();
      progress ??= new Progress(cli, { label: 'exporting', total: bytesOf({ parts }), format: readableBytes });
      progress.update(bytes, readableBytes(bytes));
    },
  ).finally(() => progress?.stop());
  const copy = locationOf(destination, manifest.id);
  if (partsKnown > 0) print(cli.stderr, `${partsKnown} of ${manifest.parts.length} parts were there already`);
  if (verify) await verifyWithProgress(cli, await openCopy(copy, keyFile));
  print(
    cli.stdout,
    json === true
      ? jsonText({ snapshot_id: manifest.id, destination: copy, verified: verify, encrypted: keyFile !== undefined })
      : `exported ${manifest.id} to ${copy}, ${readableBytes(bytesOf(manifest))}${keyFile === undefined ? '' : ', encrypted'}${verify ? ', and read it back' : ''}`,
  );
}

/** Checks a backup, with a progress bar, and prints what is in it. */
async function verifyFiles(cli: Cli, files: BackupFiles, { json }: RemoteOptions): Promise<void> {
  const { manifest, operations } = await verifyWithProgress(cli, files);
  print(
    cli.stdout,
    json === true
      ? jsonText({ snapshot_id: manifest.id, status: 'intact', taken_at: manifest.taken_at, ...operations })
      : `${manifest.id} is intact: ${counted(operations.stored, 'memory', 'memories')} and ${counted(operations.forgotten, 'forgotten id')}, as of ${manifest.taken_at}`,
  );
}

async function prune(
  cli: Cli,
  client: ApiClient,
  { keep, olderThan = 0, dryRun = false, json }: PruneOptions,
): Promise<void> {
  if (keep < 1) throw new UsageError('--keep 0 would remove the last backup, too', 'Keep one at least: --keep 1.');
  const { snapshots } = await client.getCluster<Wire<'BackupList'>>('backup/snapshots');
  const complete = snapshots.filter((each) => each.status === 'complete');
  const old = complete.slice(keep).filter((each) => Date.now() - Date.parse(each.started_at) >= olderThan);
  const removed = [...old, ...snapshots.filter((each) => each.status === 'interrupted')];
  for (const { snapshot_id } of removed) if (!dryRun) await client.deleteCluster(`backup/snapshot/${snapshot_id}`);
  if (json === true)
    return print(cli.stdout, jsonText({ removed: removed.map((each) => each.snapshot_id), dry_run: dryRun }));
  const bytes = readableBytes(removed.reduce((sum, each) => sum + each.bytes, 0));
  for (const { snapshot_id } of removed) print(cli.stdout, `${dryRun ? 'would remove' : 'removed'} ${snapshot_id}`);
  print(
    cli.stdout,
    `${removed.length} backups, ${bytes}${dryRun ? ' would be free' : ' free again'}; ${complete.length - old.length} kept`,
  );
}

/** The files of a backup on a node. */
export function filesOnNode(client: ApiClient, id: string): BackupFiles {
  return { where: `${client.url} (${id})`, read: (file, from) => client.readBackup(id, file, from) };
}

async function latest(client: ApiClient, isWanted: (backup: Wire<'Backup'>) => boolean): Promise<Wire<'Backup'>> {
  const { snapshots } = await client.getCluster<Wire<'BackupList'>>('backup/snapshots');
  const found = snapshots.find(isWanted);
  if (found) return found;
  throw new EngramError('invalid_argument', 'The contacted node has no such backup.', {
    hint: '`engram backup create` makes one. A backup is stored on the node that created it: see --url.',
  });
}

export function idOf(text: string): string {
  if (/^[\w-]{1,64}$/.test(text)) return text;
  throw new UsageError(`${JSON.stringify(text)} is not the id of a backup`, '`engram backup list` shows them.');
}

function tableOf(backups: readonly Wire<'Backup'>[]): string {
  return renderTable(
    ['backup', 'state', 'taken at', 'size', 'description'],
    backups.map(({ snapshot_id, status: state, taken_at, bytes, description, partitions_done, partitions }) => [
      snapshot_id,
      state === 'running' ? `running, ${partitions_done} of ${partitions} partitions` : state,
      taken_at ?? '-',
      readableBytes(bytes),
      oneLine(description, 40),
    ]),
  );
}

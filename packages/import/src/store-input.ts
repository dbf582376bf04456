/** Sends an input to a node, chunk by chunk. A dry run takes the same path, so that it counts the same. */
import type { ApiClient, BatchLine } from '@engram/contract/client/api-client';
import type { Terminal } from '@engram/terminal';
import { marksOfPlace } from '@engram/agents/projects/place-marks';
import { announced } from './announced.js';
import { nothingToStore, type ImportForm, type ImportOptions } from './options.js';
import { chunksOf, type Chunk, type Line } from './chunks.js';
import { settleConflicts } from './conflicts.js';
import { withTimes } from './draft-times.js';
import { EarlierIds } from './earlier-ids.js';
import { failure, remark, writesKey } from './entries.js';
import type { FormerRows } from './former-rows.js';
import { showProgress } from './import-progress.js';
import type { Input } from './input.js';
import { Lifetimes } from './lifetimes.js';
import { LostRecords } from './lost-records.js';
import { Report, type KeyResult } from './report.js';
import { withRetries } from './retry.js';
import { Sender } from './send.js';
import type { KeyImport } from './store-keys.js';
import { requestsAtOnce } from './tombstones.js';
import { inSpacesOfUsers } from './user-spaces.js';

const replacedRemark =
  'a row replaces the memory that an earlier release made of it, which a column had set to expire or to show in sessions';

const lacks: Record<ImportForm, string> = {
  engram: 'it lists no record',
  'server-memory': 'it has no entity and no relation',
  mem0: 'it lists no memory that mem0 still has',
  markdown: 'it has no paragraph, list item or row of a table',
  csv: 'it has no row of data below its header',
  transcript: 'it has no exchange in a format of Claude Code, Cursor, ChatGPT or Claude',
};

/**
 * Returns 0, or 1 when a memory could not be stored. Rejects when the remaining ones could not be tried.
 *
 * @param node Undefined only in a dry run.
 */
export async function storeInput(
  cli: Terminal,
  node: ApiClient | undefined,
  input: Input,
  options: ImportOptions,
): Promise<number> {
  const { space, dryRun = false } = options;
  const report = new Report(cli, input.form, options);
  const rehearsal =
    node === undefined || dryRun
      ? new (await import('./dry-run.js')).DryRun(node, (one) => report.add(one))
      : undefined;
  const sender = new Sender(cli, rehearsal ?? node!);
  const wide = node?.with({ connections: requestsAtOnce });
  let keys: KeyImport | undefined;
  let formerRows: FormerRows | undefined;
  const lister: Pick<ApiClient, 'list'> = {
    list: async (request) => (node === undefined ? { memories: [] } : withRetries(cli, () => node.list(request))),
  };
  const earlier = new EarlierIds(lister);
  const lost = input.file === undefined ? undefined : new LostRecords(lister, input.file);
  const lifetimes = node && new Lifetimes(node);

  async function count(line: Line, result: KeyResult): Promise<void> {
    const isForgotten = result.error?.code === 'id_forgotten' || result.kept === 'forgotten';
    const asStored = { ...line, fields: line.earlierFields ?? withTimes(line.fields, line.utcTimes) };
    if (isForgotten && (await lifetimes?.hasExpired(asStored, line.space, Date.now()))) report.expired += 1;
    else if (isForgotten && input.form === 'markdown') report.forgotten += 1;
    else if (report.count(line, result) && line.replaces !== undefined) {
      if (!dryRun) await formerRows!.forgetReplaced(line);
      report.replaced += 1;
      report.add(remark(replacedRemark, `${line.place}: ${line.replaces.id}`));
    }
  }

  async function withFormerRows(chunk: Chunk): Promise<Chunk> {
    if (wide === undefined || !chunk.some((entry) => 'formers' in entry)) return chunk;
    formerRows ??= new (await import('./former-rows.js')).FormerRows(cli, wide, space);
    return formerRows.resolve(chunk);
  }

  async function send(lines: readonly Line[], results: Map<Line, KeyResult>): Promise<void> {
    await sender.send(
      lines.filter(({ fields }) => !writesKey(fields)),
      results,
    );
    if (wide !== undefined) await settleConflicts({ cli, node: wide, sender, space }, results);
    const keyed = lines.filter((line) => !results.has(line));
    if (keyed.length === 0) return;
    const parts = { cli, node: wide, sender, dryRun: rehearsal, overwrites: options.overwrite === true };
    keys ??= new (await import('./store-keys.js')).KeyImport(parts);
    await keys.store(keyed, results);
  }

  async function store(chunk: Chunk): Promise<void> {
    const lines = chunk.filter((entry) => entry.kind === 'draft');
    await lost?.see(lines.filter(({ isDerived }) => isDerived));
    report.lines += lines.length;
    const results = new Map<Line, BatchLine>();
    try {
      await sender.track({ lines: lines.length, results }, () => send(lines, results));
    } finally {
      for (const entry of chunk)
        if (entry.kind !== 'draft') report.add(entry);
        else if (results.has(entry)) await count(entry, results.get(entry)!);
    }
  }

  const progress = dryRun ? undefined : showProgress(cli, node!, input, report, sender);
  const onStep = (): void => {
    progress?.step();
    cli.interrupted.throwIfAborted();
  };
  const compared = { cli, node: wide, sender, report, options, onStep };
  try {
    if (input.form === 'transcript') await (await import('./store-chats.js')).storeChats(compared, input.entries);
    else {
      const origin = { marks: await marksOfPlace(cli, input.folder), file: input.file };
      const entries = announced(inSpacesOfUsers(input.entries, space), origin, space, input.form);
      for await (const chunk of chunksOf(entries, space, earlier)) {
        await store(await withFormerRows(chunk));
        onStep();
      }
    }
    if (input.chats !== undefined) await (await import('./store-chats.js')).storeChats(compared, input.chats);
    if (input.trees.length > 0) await (await import('./store-notes.js')).storeNotes(compared, input.trees);
  } catch (error) {
    progress?.stop();
    report.stop(sender.unconfirmed);
    throw error;
  } finally {
    wide?.close();
  }
  progress?.stop();
  for (const note of unusedFlags(input, options, keys !== undefined)) report.add(remark(note));
  for (const note of lost?.remarks(options) ?? []) report.add(note);
  const isEmpty = input.isBlank || input.bytesRead() === 0 || options.force === true;
  if (report.isFruitless && !isEmpty) report.add(failure(input.name, `${nothingToStore}: ${lacks[input.form]}`));
  else if (report.isFruitless && input.form !== 'engram') report.add(remark('there are no memories in it'));
  if (node === undefined) report.add(remark('no node was asked, so memories that it has already count as to store'));
  return report.finish();
}

/** These get a note and no error, because a script may pass the same flags for all its files. */
function unusedFlags({ form, isDirectory, chats }: Input, options: ImportOptions, hasKeys: boolean): string[] {
  const readsIgnoreRules = form === 'markdown' && isDirectory;
  return [
    options.keepSecrets === true &&
      form !== 'transcript' &&
      chats === undefined &&
      '--keep-secrets has no effect, because only chats are masked',
    options.ignore === false && !readsIgnoreRules && '--no-ignore has no effect, except on a directory of notes',
    options.overwrite === true && !hasKeys && '--overwrite has no effect, because no record has a key',
  ].filter((note) => note !== false);
}

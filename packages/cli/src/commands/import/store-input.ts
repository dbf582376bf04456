/** Sends an input to a node, chunk by chunk. A dry run takes the same path, so that it counts the same. */
import type { ApiClient, BatchLine } from '../connection/api-client.js';
import type { Cli } from '../cli.js';
import type { ImportOptions } from './import.js';
import { chunksOf, lineOf, type Chunk, type Line } from './chunks.js';
import { EarlierIds } from './earlier-ids.js';
import { remark, writesKey } from './entries.js';
import { showProgress } from './import-progress.js';
import type { Input } from './input.js';
import { Lifetimes } from './lifetimes.js';
import { Report, type KeyResult } from './report.js';
import { withRetries } from './retry.js';
import { Sender } from './send.js';
import type { KeyImport } from './store-keys.js';
import { requestsAtOnce } from './tombstones.js';

/**
 * Returns 0, or 1 when a memory could not be stored. Rejects when the remaining ones could not be tried.
 *
 * @param node Undefined only in a dry run.
 */
export async function storeInput(
  cli: Cli,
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
  const earlier = new EarlierIds({
    list: async (request) => (node === undefined ? { memories: [] } : withRetries(cli, () => node.list(request))),
  });
  const lifetimes = node && new Lifetimes(node);

  async function count(line: Line, result: KeyResult): Promise<void> {
    const isForgotten = result.error?.code === 'id_forgotten' || result.kept === 'forgotten';
    if (isForgotten && (await lifetimes?.hasExpired(line, line.space, Date.now()))) report.expired += 1;
    else if (isForgotten && input.form === 'markdown') report.forgotten += 1;
    else report.count(line, result);
  }

  /** The id of such a line is taken, so this stores nothing. It finds out whether the memory is that of the same row. */
  async function compareEarlier(results: Map<Line, BatchLine>): Promise<void> {
    const pairs = [...results].flatMap(([line, { error }]) => {
      if (error?.code !== 'id_conflict' || line.earlierFields === undefined) return [];
      const before = lineOf({ ...line, fields: line.earlierFields }, space);
      return before.kind === 'draft' ? [{ line, before }] : [];
    });
    const answers = new Map<Line, BatchLine>();
    await sender.send(
      pairs.map(({ before }) => before),
      answers,
    );
    for (const { line, before } of pairs) results.set(line, answers.get(before)!);
  }

  async function send(lines: readonly Line[], results: Map<Line, KeyResult>): Promise<void> {
    await sender.send(
      lines.filter(({ fields }) => !writesKey(fields)),
      results,
    );
    await compareEarlier(results);
    const keyed = lines.filter((line) => !results.has(line));
    if (keyed.length === 0) return;
    const parts = { cli, node: wide, sender, dryRun: rehearsal, overwrites: options.overwrite === true };
    keys ??= new (await import('./store-keys.js')).KeyImport(parts);
    await keys.store(keyed, results);
  }

  async function store(chunk: Chunk): Promise<void> {
    const lines = chunk.filter((entry) => entry.kind === 'draft');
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
    else
      for await (const chunk of chunksOf(input.entries, space, earlier)) {
        await store(chunk);
        onStep();
      }
    if (input.trees.length > 0) await (await import('./store-notes.js')).storeNotes(compared, input.trees);
  } catch (error) {
    progress?.stop();
    report.stop(sender.unconfirmed);
    throw error;
  } finally {
    wide?.close();
  }
  progress?.stop();
  if (report.lines === 0 && input.form !== 'engram') report.add(remark('there are no memories in it'));
  if (node === undefined) report.add(remark('no node was asked, so memories that it has already count as to store'));
  return report.finish();
}

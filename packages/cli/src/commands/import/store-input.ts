/** Sends an input to a node, chunk by chunk. A dry run takes the same path, so that it counts the same. */
import { EngramError } from '@engram/kernel';
import type { ApiClient, BatchLine, WireError } from '../api-client.js';
import { print, type Cli } from '../cli.js';
import type { ImportOptions } from '../import.js';
import { Progress } from '../progress.js';
import { oneLine, readableBytes } from '../tables.js';
import { chunksOf, type Chunk, type Line } from './chunks.js';
import { EarlierIds } from './earlier-ids.js';
import { failure, remark } from './entries.js';
import type { Input } from './input.js';
import { Lifetimes } from './lifetimes.js';
import { Report } from './report.js';
import { mayHaveStored, retryableError, withRetries } from './retry.js';

type Destination = Pick<ApiClient, 'storeLines'>;

/** How many memories a dry run shows. */
const shownMax = 5;

/**
 * Returns 0, or 1 when a memory could not be stored. Rejects when the remaining ones could not be tried.
 *
 * @param node Undefined only in a dry run.
 */
export async function storeInput(
  cli: Cli,
  node: ApiClient | undefined,
  input: Input,
  { space, dryRun = false, json = false }: ImportOptions,
): Promise<number> {
  const report = new Report(cli, input.form, dryRun);
  const destination: Destination =
    node === undefined || dryRun ? new (await import('./dry-run.js')).DryRun(node, (one) => report.remark(one)) : node;
  const earlier = new EarlierIds({
    list: async (options) => (node === undefined ? { memories: [] } : withRetries(cli, () => node.list(options))),
  });
  const lifetimes = node && new Lifetimes(node);

  async function count(line: Line, { outcome, error, searchable_characters }: BatchLine): Promise<void> {
    if (searchable_characters !== undefined)
      report.remark(
        remark('only the start of a very long memory is searchable; split it to find the rest', line.place),
      );
    if (outcome === 'stored') {
      if (++report.stored <= shownMax && dryRun && !json) print(cli.stdout, oneLine(line.json, 300));
    } else if (outcome === 'already_stored') report.alreadyStored += 1;
    else if (error?.code === 'id_conflict' && line.isDerived) {
      report.alreadyStored += 1;
      report.remark(
        remark('a memory that is stored with other headings, tags, times or metadata keeps them', line.place),
      );
    } else if (error?.code === 'id_forgotten' && (await lifetimes?.hasExpired(line, line.space, Date.now())))
      report.expired += 1;
    else report.fail(failure(line.place, `${error?.message ?? 'was refused'} (${error?.code ?? 'internal'})`));
  }

  async function store(chunk: Chunk): Promise<void> {
    report.lines += chunk.filter(({ kind }) => kind !== 'remark').length;
    const results = new Map<Line, BatchLine>();
    try {
      await send(cli, destination, chunk, results);
    } finally {
      for (const entry of chunk)
        if (entry.kind === 'failure') report.fail(entry);
        else if (entry.kind === 'remark') report.remark(entry);
        else if (entry.kind === 'expired') report.expired += 1;
        else if (results.has(entry)) await count(entry, results.get(entry)!);
    }
  }

  const options = { label: 'importing', total: input.bytesTotal, format: readableBytes };
  const progress = dryRun ? undefined : new Progress(cli, options);
  try {
    for await (const chunk of chunksOf(input.entries, space, earlier)) {
      await store(chunk);
      progress?.update(input.bytesRead(), report.counts());
      cli.interrupted.throwIfAborted();
    }
  } catch (error) {
    progress?.stop();
    if (report.lines > 0 && !dryRun)
      print(cli.stderr, `stopped after ${report.counts()}; run the command again to continue`);
    throw error;
  }
  progress?.stop();
  if (report.lines === 0 && input.form !== 'engram') report.remark(remark('there are no memories in it'));
  if (node === undefined) report.remark(remark('no node was asked, so memories that it has already count as to store'));
  return report.finish(json);
}

/**
 * Puts the final result of each line into `results`. Lines that are refused with a retryable error are sent again. Rejects if the node is
 * full, because it would refuse the following chunks too.
 */
function send(cli: Cli, destination: Destination, chunk: Chunk, results: Map<Line, BatchLine>): Promise<void> {
  /** When the first attempt began that may have stored a line which is still open. */
  let unsureSinceMs: number | undefined;
  return withRetries(cli, async () => {
    const open = chunk.filter((entry): entry is Line => entry.kind === 'draft' && !results.has(entry));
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

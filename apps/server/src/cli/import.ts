import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { EngramError, errorCodes, type ErrorCode } from '@engram/kernel';
import { Option, type Command } from 'commander';
import pRetry from 'p-retry';
import type { ApiClient } from './api-client.js';
import { exitCodes, jsonText, print, type Cli } from './cli.js';
import { UsageError } from './failures.js';
import type { ExpiredLines } from './import-checks.js';
import { importFormats, openFormat, type ImportFormat } from './import-formats.js';
import { chunkDrafts, type Chunk } from './import-lines.js';
import { withClient, withRemoteOptions, type RemoteOptions } from './remote.js';
import { counted } from './missing.js';
import { oneLine, readableBytes } from './tables.js';
import type { WireError } from './wire-types.js';

interface ImportOptions extends RemoteOptions {
  readonly space?: string;
  readonly from?: ImportFormat;
  readonly dryRun?: boolean;
}

/** Small enough for an answer within a fraction of a second, large enough to need few syncs of the disk. */
const chunkBounds = { lines: 512, bytes: 1_048_576 };

/** The limit of the server. A longer line would be refused there. */
const lineBytesMax = 4 * 1_048_576;

/** Further failed lines are only counted. */
const badLinesShown = 100;

/** Together with the pauses, the retries take about half a minute. */
const retries = 10;

interface Tally {
  lines: number;
  stored: number;
  alreadyStored: number;
  /** Stored before, and forgotten since because their time had come. */
  expired: number;
  failed: number;
}

export function importCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('import'))
    .description(
      'store memories from a file of JSON Lines, one memory per line as `engram export` writes them; when they were stored is said anew',
    )
    .argument('<file>', 'the file; - reads standard input')
    .option('-s, --space <space>', 'store every line in this space, whatever the line says')
    .addOption(
      new Option('--from <format>', 'whose file it is (default: as its beginning looks)').choices(importFormats),
    )
    .option('--dry-run', 'store nothing; say what would be stored, and show the first memories')
    .addHelpText(
      'after',
      '\nA line without an id gets one made from what it says. Importing a file again, or the rest of it after an\ninterruption, is therefore harmless: what is stored already, or has expired since, is recognised.\nBad lines are reported and left out.',
    )
    .action((file: string, options: ImportOptions) =>
      withClient(cli, { ...options, mayBegin: options.dryRun !== true }, async (client) =>
        exit(await importFile(cli, client, file, options)),
      ),
    );
}

/** Lines that are not in a file. */
export interface GivenLines {
  readonly lines: AsyncIterable<string>;
}

/** Returns 0, or 1 when a line could not be stored. Rejects when the remaining lines could not be tried. */
export async function importFile(
  cli: Cli,
  client: ApiClient,
  file: string | GivenLines,
  { space, from, dryRun, json }: ImportOptions,
): Promise<number> {
  const { source, total } = await open(cli, file);
  const { format, lines, read } = await openFormat(source, from, lineBytesMax);
  const chunks = chunkDrafts(lines, (line) => read(line, space), chunkBounds);
  if (dryRun === true) return describeOnly(cli, chunks, format, json === true);
  // Fails at once when the node is unreachable, instead of after all retries.
  await client.status();
  const tally: Tally = { lines: 0, stored: 0, alreadyStored: 0, expired: 0, failed: 0 };
  const expired = new (await import('./import-checks.js')).ExpiredLines(client);
  const { Progress } = await import('./progress.js');
  const progress = new Progress(cli, { label: 'importing', total, format: readableBytes });
  try {
    for await (const chunk of chunks) {
      await storeChunk(cli, client, chunk, expired, tally);
      progress.update(chunk.end, describe(tally));
      cli.interrupted.throwIfAborted();
    }
  } catch (error) {
    progress.stop();
    print(cli.stderr, `stopped after ${describe(tally)}; run the command again to go on`);
    throw error;
  }
  progress.stop();
  if (tally.failed > badLinesShown) print(cli.stderr, `… and ${tally.failed - badLinesShown} more lines that failed`);
  print(
    cli.stdout,
    json === true
      ? jsonText({
          lines: tally.lines,
          stored: tally.stored,
          already_stored: tally.alreadyStored,
          expired: tally.expired,
          failed: tally.failed,
        })
      : describe(tally),
  );
  return tally.failed === 0 ? exitCodes.ok : exitCodes.failed;
}

/** How many memories a dry run shows. */
const shownMax = 5;

async function describeOnly(
  cli: Cli,
  chunks: AsyncIterable<Chunk>,
  format: ImportFormat,
  asJson: boolean,
): Promise<number> {
  const tally: Tally = { lines: 0, stored: 0, alreadyStored: 0, expired: 0, failed: 0 };
  const { metadataFault } = await import('./import-checks.js');
  for await (const { drafts, bad } of chunks) {
    tally.lines += drafts.length + bad.length;
    const failures = bad.map(({ number, reason }) => ({ number, reason }));
    for (const draft of drafts) {
      const reason = metadataFault(draft);
      if (reason !== undefined) failures.push({ number: draft.number, reason });
      else if (++tally.stored <= shownMax && !asJson) print(cli.stdout, oneLine(draft.json, 300));
    }
    for (const { number, reason } of failures.sort((a, b) => a.number - b.number)) fail(cli, tally, number, reason);
    cli.interrupted.throwIfAborted();
  }
  const { lines, failed } = tally;
  const summary = { format, lines, failed };
  print(
    cli.stdout,
    asJson ? jsonText(summary) : `${lines} lines as ${format} has them: ${lines - failed} to store, ${failed} failed`,
  );
  if (!asJson)
    print(
      cli.stdout,
      'The node checks more, and may refuse lines: empty content, space names, confidence, duplicate ids.',
    );
  return failed === 0 ? exitCodes.ok : exitCodes.failed;
}

async function open(
  cli: Cli,
  file: string | GivenLines,
): Promise<{ source: AsyncIterable<Buffer | string>; total: number | undefined }> {
  if (typeof file === 'object') return { source: file.lines, total: undefined };
  if (file === '-') return { source: cli.stdin, total: undefined };
  const found = await stat(file);
  if (found.isDirectory())
    throw new UsageError(`${file} is a directory, not a file`, 'Name a file of JSON Lines, or - for standard input.');
  return { source: createReadStream(file, { highWaterMark: 262_144 }), total: found.isFile() ? found.size : undefined };
}

/** Stores a chunk. Lines that the node refuses with a retryable error are sent again, until the retries are used up. */
async function storeChunk(
  cli: Cli,
  client: ApiClient,
  { drafts, bad }: Chunk,
  expired: ExpiredLines,
  tally: Tally,
): Promise<void> {
  tally.lines += drafts.length + bad.length;
  const failures = bad.map(({ number, reason }) => ({ number, reason }));
  let open = drafts;
  const attempt = async (): Promise<void> => {
    if (open.length === 0) return;
    const results = await client.storeLines(open.map(({ json }) => json));
    const again: (typeof open)[number][] = [];
    let refusal: WireError | undefined;
    for (const { line, outcome, error } of results) {
      const draft = open[line - 1]!;
      if (outcome === 'stored') tally.stored += 1;
      else if (outcome === 'already_stored') tally.alreadyStored += 1;
      else if (error?.code === 'id_forgotten' && (await expired.has(draft, Date.now()))) tally.expired += 1;
      else if (error?.retryable === true) [refusal] = [error, again.push(draft)];
      else
        failures.push({
          number: draft.number,
          reason: `${error?.message ?? 'was refused'} (${error?.code ?? 'internal'})`,
        });
    }
    open = again;
    if (refusal !== undefined) throw retryableError(refusal);
  };
  try {
    await pRetry(attempt, {
      retries,
      minTimeout: 0,
      signal: cli.interrupted,
      shouldRetry: ({ error }) => error instanceof EngramError && error.retryable,
      onFailedAttempt: async ({ error, attemptNumber, retriesLeft }) => {
        if (retriesLeft > 0 && error instanceof EngramError && error.retryable)
          await cli.pause(waitMs(error, attemptNumber), cli.interrupted);
      },
    });
  } finally {
    for (const { number, reason } of failures.sort((a, b) => a.number - b.number)) fail(cli, tally, number, reason);
  }
}

/** Uses the delay that the node requests, but at most 10 s. Otherwise the delay doubles from about 200 ms to 5 s. */
function waitMs(error: EngramError, attempts: number): number {
  const asked = error.details['retryAfterMs'];
  if (typeof asked === 'number') return Math.min(asked, 10_000);
  return Math.min(5_000, 200 * 2 ** (attempts - 1)) * (0.75 + Math.random() / 2);
}

function retryableError({ code, message, hint, retry_after_ms }: WireError): EngramError {
  const known =
    Object.hasOwn(errorCodes, code) && errorCodes[code as ErrorCode].retryable ? (code as ErrorCode) : 'unavailable';
  return new EngramError(known, message, {
    ...(hint === undefined ? {} : { hint }),
    details: { ...(retry_after_ms === undefined ? {} : { retryAfterMs: retry_after_ms }) },
  });
}

function fail(cli: Cli, tally: Tally, number: number, reason: string): void {
  tally.failed += 1;
  if (tally.failed <= badLinesShown) print(cli.stderr, `line ${number}: ${oneLine(reason, 300)}`);
}

function describe({ lines, stored, alreadyStored, expired, failed }: Tally): string {
  const gone = expired > 0 ? `${expired} expired, ` : '';
  return `${counted(lines, 'line')}: ${stored} stored, ${alreadyStored} stored before, ${gone}${failed} failed`;
}

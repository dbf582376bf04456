import { createWriteStream } from 'node:fs';
import { once } from 'node:events';
import { finished } from 'node:stream/promises';
import { removePath, replaceFile, syncName } from '@engram/kernel/internal/node';
import type { Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print, printLine } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { everyMemory, spacesToRead, type Unread } from './every-memory.js';
import { counted, describeMissing, firstOf } from '@engram/common/missing';
import { withMemories } from '../connection/choose-node.js';
import { withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';

interface ExportOptions extends RemoteOptions {
  readonly space?: string;
  readonly output?: string;
}

export function exportCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('export'))
    .description('write the memories of all spaces of the cluster as JSON Lines, one memory per line')
    .option('-s, --space <space>', 'only this space (default: all)')
    .option('-o, --output <file>', 'write to this file, which appears once it is complete (default: standard output)')
    .addHelpText(
      'after',
      '\nExit codes: 0 everything is exported; 3 something could not be read, standard error says what, and the rest is\nwritten: to FILE.partial when there is an --output; 1 nothing useful is written; 2 called wrongly.',
    )
    .action((options: ExportOptions) =>
      withMemories(cli, options, async (client) => exit(await exportMemories(cli, client, options))),
    );
}

/** @returns the exit code */
export async function exportMemories(
  cli: Cli,
  client: ApiClient,
  { space, output, json }: ExportOptions,
): Promise<number> {
  const list = (): Promise<Wire<'SpacesAnswer'>> => spacesToRead(client, space);
  const first = await list();
  const { Progress } = await import('@engram/terminal/progress');
  const progress = new Progress(cli, {
    label: 'exporting',
    total: first.spaces.reduce((sum, { memories }) => sum + memories, 0),
    format: String,
  });
  const sink = output === undefined ? standardOutput(cli) : fileSink(output);
  const memories = everyMemory(cli, client, first, list);
  let written = 0;
  try {
    let next = await memories.next();
    for (; next.done !== true; next = await memories.next()) {
      await sink.line(jsonText(next.value));
      progress.update(++written, `${written} memories`);
      cli.interrupted.throwIfAborted();
    }
    const unread = next.value;
    const { spacesRead, missing, spaces } = unread;
    const isWhole = missing.length + spaces.length === 0;
    const conflicts = await countConflicts(client);
    const file = await (isWhole ? sink.complete() : sink.leave());
    progress.stop();
    const summary = {
      memories: written,
      spaces: spacesRead,
      partial: !isWhole,
      conflicts,
      ...(file === undefined ? {} : { file }),
      ...(isWhole ? {} : { missing, unread: spaces }),
    };
    print(
      cli.stderr,
      json === true
        ? jsonText(summary)
        : `exported ${counted(written, 'memory', 'memories')}${isWhole ? ` of ${counted(spacesRead, 'space')}` : `; ${counted(spacesRead, 'space is', 'spaces are')} complete`}`,
    );
    if (conflicts > 0 && json !== true) print(cli.stderr, describeConflicts(conflicts));
    if (!isWhole && json !== true) print(cli.stderr, describeUnread(unread, file));
    return isWhole ? exitCodes.ok : exitCodes.partial;
  } catch (error) {
    await sink.abandon();
    throw error;
  } finally {
    progress.stop();
  }
}

async function countConflicts(client: ApiClient): Promise<number> {
  return (await client.getCluster<Wire<'Conflicts'>>('conflicts?limit=1')).total;
}

function describeConflicts(conflicts: number): string {
  return `note: several memories were stored under ${conflicts === 1 ? 'one id' : `each of ${conflicts} ids`}, and only the one that is served is exported.
hint: \`engram conflicts list\` shows them; \`engram conflicts resolve --strategy keep_both\` gives the others ids of their own. Then export again.`;
}

function describeUnread({ missing, spaces }: Unread, file: string | undefined): string {
  return [
    'partial: the export is incomplete.',
    ...(missing.length === 0 ? [] : [`  not read, with whatever spaces they have: ${describeMissing(missing)}`]),
    ...(spaces.length === 0
      ? []
      : [`  not read to the end: ${firstOf(spaces.map(({ space, reason }) => `${space} (${reason})`))}`]),
    `hint: \`engram members\` shows which nodes are gone; export again when they are back.${file === undefined ? '' : ` What could be read is in ${file}.`}`,
  ].join('\n');
}

interface Sink {
  line(text: string): Promise<void>;
  /** Marks the export as complete. @returns the file that contains it, if any */
  complete(): Promise<string | undefined>;
  /** Keeps an incomplete export. @returns the file that contains it, if any */
  leave(): Promise<string | undefined>;
  abandon(): Promise<void>;
}

function standardOutput(cli: Cli): Sink {
  const nothing = async (): Promise<undefined> => undefined;
  return { line: (text) => printLine(cli.stdout, text), complete: nothing, leave: nothing, abandon: nothing };
}

/** The file gets its final name last, because an incomplete export must not replace the previous complete one. */
function fileSink(path: string): Sink {
  const partial = `${path}.partial`;
  const stream = createWriteStream(partial, { flush: true, mode: 0o600 });
  const failure = new Promise<never>((_resolve, reject) =>
    stream.once('error', (error) => reject(Object.assign(error, { path: partial }))),
  );
  failure.catch(() => {});
  const end = async (): Promise<string> => {
    stream.end();
    await Promise.race([finished(stream), failure]);
    return partial;
  };
  return {
    line: async (text) => {
      // A stream that has failed silently discards writes.
      if (stream.errored !== null) await failure;
      if (!stream.write(`${text}\n`)) await Promise.race([once(stream, 'drain'), failure]);
    },
    complete: async () => {
      await replaceFile(await end(), path);
      await syncName(path);
      return path;
    },
    leave: end,
    abandon: async () => {
      stream.destroy();
      await removePath(partial, { force: true });
    },
  };
}

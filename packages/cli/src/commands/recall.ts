import type { Command } from 'commander';
import { parseMetadataFilter } from '@engram/api/metadata-filter';
import type { Wire } from '@engram/api/http/types';
import type { ApiClient } from './api-client.js';
import { exitCodes, jsonText, print, type Cli } from './cli.js';
import { metadataFields, withFilterOptions, type FilterOptions } from './filters.js';
import { describeMissing, firstOf, type MissingPart } from './missing.js';
import { collect, readCount, readFraction, withClient, withRemoteOptions, type RemoteOptions } from './remote.js';
import { oneLine, renderTable, widthLeft } from './tables.js';

interface RecallOptions extends RemoteOptions, FilterOptions {
  readonly space?: readonly string[];
  readonly tag?: string[];
  readonly superseded?: boolean;
  readonly limit?: number;
  readonly minConfidence?: number;
  readonly explain?: boolean;
  readonly patterns?: boolean;
}

export function recallCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withFilterOptions(withRemoteOptions(program.command('recall')))
    .description('recall memories by a cue')
    .argument('<cue>', 'a question, a sentence or keywords')
    .option('-s, --space <space>', 'where to look; may be repeated; * is everywhere (default: default)', collect)
    .option('-t, --tag <tag>', 'only memories with this tag; may be repeated', collect)
    .option('--superseded', 'also find memories that newer ones supersede')
    .option('-n, --limit <count>', 'at most this many (default: 10)', readCount)
    .option('--min-confidence <fraction>', 'leave out what is less sure, 0 to 1', readFraction)
    .option('--explain', 'show what each score is made of')
    .option('--patterns', 'add topics that several hits belong to, with some of their other memories')
    .action((cue: string, options: RecallOptions) =>
      withClient(cli, options, async (client) => exit(await recall(cli, client, cue, options))),
    );
}

/** @returns the exit code */
export async function recall(cli: Cli, client: ApiClient, cue: string, options: RecallOptions): Promise<number> {
  const answer = await client.recall(requestOf(cue, options), {
    explain: options.explain === true,
    patterns: options.patterns === true,
  });
  if (options.json === true) {
    print(cli.stdout, jsonText(answer));
  } else {
    print(cli.stdout, renderAnswer(cli, answer));
    if (answer.asked !== undefined) print(cli.stdout, renderAsked(answer.asked));
    if (options.patterns === true) print(cli.stdout, renderPatterns(cli, answer));
    if (answer.rerank_skipped !== undefined) print(cli.stderr, `not ranked again: ${answer.rerank_skipped}`);
    if (answer.partial) print(cli.stderr, await describePartial(client, answer));
  }
  return answer.partial ? exitCodes.partial : exitCodes.ok;
}

async function describePartial(client: ApiClient, { missing, penalty }: Wire<'RecallAnswer'>): Promise<string> {
  const spaces = await spacesIn(client, missing);
  return [
    `partial: not everything was asked; the confidence is lowered by ${penalty < 0.01 ? 'less than 0.01' : penalty.toFixed(2)}`,
    `  left out: ${describeMissing(byReason(missing))}`,
    ...(spaces.length === 0 ? [] : [`  spaces concerned: ${firstOf(spaces)}`]),
  ].join('\n');
}

/**
 * The names of the spaces that were not searched. The answer names them only if the request did. For `*` they come
 * from the list of spaces, if it is available.
 */
async function spacesIn(client: ApiClient, missing: Wire<'RecallAnswer'>['missing']): Promise<readonly string[]> {
  const named = missing.flatMap(({ space }) => space ?? []);
  if (named.length > 0) return [...new Set(named)];
  const partitions = new Set(missing.map(({ partition }) => partition));
  const { spaces } = await client.getCluster<Wire<'PlacedSpaces'>>('spaces').catch(() => ({ spaces: [] }));
  return spaces.filter(({ partition }) => partitions.has(partition)).map(({ space_id }) => space_id);
}

function byReason(missing: Wire<'RecallAnswer'>['missing']): readonly MissingPart[] {
  const parts = new Map<string, MissingPart & { readonly partitions: number[] }>();
  for (const { partition, node, reason } of missing) {
    const key = `${node} ${reason}`;
    const part = parts.get(key) ?? { partitions: [], node, reason };
    part.partitions.push(partition);
    parts.set(key, part);
  }
  return [...parts.values()];
}

function requestOf(text: string, options: RecallOptions): Wire<'RecallBody'> {
  const { space, tag, after, before, superseded, limit, minConfidence } = options;
  const fields = metadataFields(options);
  return {
    cue: {
      text,
      ...(tag === undefined ? {} : { tags: tag }),
      ...(after === undefined ? {} : { after }),
      ...(before === undefined ? {} : { before }),
      ...(fields.length === 0 ? {} : { metadata: parseMetadataFilter(fields) }),
      ...(superseded === undefined ? {} : { superseded }),
    },
    ...(space === undefined ? {} : { spaces: space.includes('*') ? ('*' as const) : space }),
    ...(limit === undefined ? {} : { limit }),
    ...(minConfidence === undefined ? {} : { min_confidence: minConfidence }),
  };
}

function renderAnswer(cli: Cli, { memories, confidence, took_ms }: Wire<'RecallAnswer'>): string {
  if (memories.length === 0) return 'nothing comes to mind';
  const explained = memories.some(({ parts }) => parts !== undefined);
  const head = ['score', 'confidence', 'when', 'space', 'id', ...(explained ? ['because'] : []), 'content'];
  const rows = memories.map((hit) => {
    const cells = [
      hit.score.toFixed(3),
      hit.confidence.toFixed(2),
      day(hit.when),
      hit.memory_space,
      hit.id,
      ...(explained ? [because(hit)] : []),
    ];
    return [
      ...cells,
      oneLine(
        hit.content,
        widthLeft(
          cli,
          cells.reduce((width, cell) => width + cell.length + 3, 12),
        ),
      ),
    ];
  });
  return `${renderTable(head, rows)}\nconfidence ${confidence.toFixed(2)}, took ${took_ms.toFixed(1)} ms`;
}

function renderAsked(asked: NonNullable<Wire<'RecallAnswer'>['asked']>): string {
  const rows = asked.map(({ node, partitions, after_ms, took_ms }) => [
    node,
    `${partitions}`,
    `${after_ms.toFixed(1)} ms`,
    took_ms === undefined ? 'no answer needed or none in time' : `${took_ms.toFixed(1)} ms`,
  ]);
  return renderTable(['node', 'partitions', 'asked after', 'took'], rows);
}

function renderPatterns(cli: Cli, { patterns }: Wire<'RecallAnswer'>): string {
  if (patterns === undefined) return 'the topics were not found in time; ask again in a moment';
  if (patterns.length === 0) return 'no topic in common';
  return patterns
    .map(({ label, memories }) =>
      [`topic: ${label}`, ...memories.map(({ content }) => `  ${oneLine(content, widthLeft(cli, 2))}`)].join('\n'),
    )
    .join('\n');
}

/** The parts of the score that are not zero, the largest first. */
function because({ parts = {} }: Wire<'RecallAnswer'>['memories'][number]): string {
  const telling = Object.entries(parts).filter(([, share]) => share !== 0);
  return telling
    .sort(([, a], [, b]) => b - a)
    .map(([name, share]) => `${name} ${share.toFixed(3)}`)
    .join(', ');
}

function day(when: string): string {
  return when.slice(0, 16).replace('T', ' ');
}

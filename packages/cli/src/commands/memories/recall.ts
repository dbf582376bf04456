import type { Command } from 'commander';
import { parseMatch, parseMetadataFilter, refuseComparisons } from '@engram/api/metadata-filter';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { metadataFields, withFilterOptions, type FilterOptions } from './filters.js';
import { describeMissing, firstOf, type MissingPart } from '@engram/common/missing';
import { withMemories } from '../connection/choose-node.js';
import { collect, readCount, readFraction, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';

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
    .option('--min-confidence <fraction>', 'minimum confidence, 0 to 1', readFraction)
    .option('--explain', 'show what each score is made of')
    .option('--patterns', 'add topics that several hits belong to, with some of their other memories')
    .action((cue: string, options: RecallOptions) =>
      withMemories(cli, options, async (client) => exit(await recall(cli, client, cue, options))),
    );
}

/** @returns the exit code */
export async function recall(cli: Cli, client: ApiClient, cue: string, options: RecallOptions): Promise<number> {
  const explain = options.explain === true;
  const askNode = (request: Wire<'RecallBody'>) =>
    client.recall(request, {
      // The words that matched come with the explanation.
      explain: explain || options.json !== true,
      patterns: options.patterns === true,
    });
  const mayHideRepeats = options.before !== undefined && options.superseded !== true;
  const ask = async (request: Wire<'RecallBody'>) =>
    mayHideRepeats
      ? (await import('./with-occurrences.js')).withOccurrences(client, askNode, request)
      : askNode(request);
  // Scripts, explanations and patterns are about the node's own ranking.
  const isVerbatim = options.json === true || explain || options.patterns === true;
  const request = requestOf(cue, options);
  const answer = await (isVerbatim ? ask(request) : (await import('./facts-first.js')).factsFirst(ask, request));
  if (answer.memories.length === 0) refuseComparisons(options.where);
  if (options.json === true) {
    print(cli.stdout, jsonText(answer));
  } else {
    // Loaded here, because its Unicode tables would slow down the start of every other command.
    const { renderAnswer, renderAsked, renderPatterns } = await import('./recall-output.js');
    print(cli.stdout, renderAnswer(cli, answer, explain));
    if (explain && answer.asked !== undefined) print(cli.stdout, renderAsked(cli, answer.asked));
    if (options.patterns === true) print(cli.stdout, renderPatterns(cli, answer));
    if (answer.rerank_skipped !== undefined) print(cli.stderr, `not reranked: ${answer.rerank_skipped}`);
    if (answer.partial) print(cli.stderr, await describePartial(client, answer));
  }
  return answer.partial ? exitCodes.partial : exitCodes.ok;
}

async function describePartial(client: ApiClient, { missing, penalty }: Wire<'RecallAnswer'>): Promise<string> {
  const spaces = await spacesIn(client, missing);
  return [
    `partial: not everything was searched; the confidence is lowered by ${penalty < 0.01 ? 'less than 0.01' : penalty.toFixed(2)}`,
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
  const { space, tag, after, before, match, superseded, limit, minConfidence } = options;
  const fields = metadataFields(options);
  return {
    cue: {
      text,
      ...(tag === undefined ? {} : { tags: tag }),
      ...(after === undefined ? {} : { after }),
      ...(before === undefined ? {} : { before }),
      ...(fields.length === 0 ? {} : { metadata: parseMetadataFilter(fields) }),
      ...(match === undefined ? {} : { match: parseMatch(match) }),
      ...(superseded === undefined ? {} : { superseded }),
    },
    ...(space === undefined ? {} : { spaces: space.includes('*') ? ('*' as const) : space }),
    ...(limit === undefined ? {} : { limit }),
    ...(minConfidence === undefined ? {} : { min_confidence: minConfidence }),
  };
}

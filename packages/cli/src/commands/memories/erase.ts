/** The commands that remove many memories at once. Each counts first, and asks. */
import type { Wire } from '@engram/contract/wire';
import { parseMatch, parseMetadataFilter, refuseComparisons } from '@engram/api/metadata-filter';
import { optOutsIn } from '@engram/agents/opt-outs';
import { originKeys } from '@engram/agents/origins';
import { ownerFilters } from '@engram/agents/owners';
import { unlessBug } from '@engram/agents/repeats';
import { readSecretKey } from '@engram/api/access/secret-key';
import { pagesOf } from '@engram/contract/client/node-search';
import type { ApiClient, ListPage } from '@engram/contract/client/api-client';
import { EngramError } from '@engram/kernel';
import { ask, exitCodes, harmless, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { earlierVersionsOfMatches } from './earlier-versions.js';
import { metadataFields, type FilterOptions } from './filters.js';
import { lookalikeFields, lookalikesLeftBy, printLookalikes } from './mentions.js';
import { refuseAmbiguousBounds } from './zoneless-bounds.js';
import { withRetries } from '@engram/import/retry';
import { counted } from '@engram/common/missing';
import { Progress } from '@engram/terminal/progress';
import type { RemoteOptions } from '@engram/terminal/remote-options';

export interface EraseOptions extends RemoteOptions {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export interface ForgetMatchingOptions extends EraseOptions, FilterOptions {
  readonly space?: string;
  readonly tag?: string;
}

type Filter = Wire<'ForgetMatching'>;

/** @returns the exit code */
export async function forgetMatching(cli: Cli, client: ApiClient, options: ForgetMatchingOptions): Promise<number> {
  const { space = 'default', tag, after, before, match, dryRun, json } = options;
  const fields = metadataFields(options);
  const conditions = match && parseMatch(match);
  const filter: Filter = {
    ...(tag !== undefined && { tag }),
    ...(after !== undefined && { after }),
    ...(before !== undefined && { before }),
    ...(fields.length > 0 && { metadata: parseMetadataFilter(fields) }),
    ...(conditions && { match: conditions }),
  };
  const count = (filters: readonly Filter[]) =>
    inSteps(cli, client, space, filters, new Progress(cli, { label: 'counting', format: String }));
  let filters = [filter];
  let found = await count(filters).catch((error: unknown) => {
    filters = withoutOthers(client, filter, error);
    return count(filters);
  });
  const total = found.matched;
  if (total === 0) refuseComparisons(fields);
  const listed = { space, tag, after, before, metadata: fields, match, limit: 1_000 };
  if (conditions) await refuseAmbiguousBounds(client, listed, conditions);
  const firstPages: ListPage[] = [];
  const earlier: string[] = [];
  const sparesOthers = filters.length > 1;
  for (const each of total === 0 ? [] : filters) {
    const part = sparesOthers ? { ...listed, match: [JSON.stringify(each.match)] } : listed;
    const page = await client.list(part).catch(unlessBug);
    if (page === undefined) continue;
    firstPages.push(page);
    for (const id of await earlierVersionsOfMatches(client, part, page)) earlier.push(id);
  }
  if (sparesOthers)
    print(cli.stderr, 'note: the personal memories of other keys match too, and stay; an admin can forget them');
  const andEarlier = earlier.length === 0 ? '' : ` and ${counted(earlier.length, 'earlier version')}`;
  let forgotten = 0;
  if (dryRun !== true) {
    if (
      total > 0 &&
      !(await isConfirmed(cli, options, `Forget ${memories(total)}${andEarlier} of space ${space} permanently?`))
    )
      return declined(cli);
    for (const id of earlier) await withRetries(cli, () => client.forget(id, space));
    // With nothing left, this still waits until the replicas have what an interrupted run forgot.
    if (total > 0 || options.yes === true) {
      const progress = new Progress(cli, { label: 'forgetting', total: total || undefined, format: String });
      const confirmed = filters.map((each) => ({ ...each, confirm: true }));
      found = await inSteps(cli, client, space, confirmed, progress);
      forgotten = found.matched;
    }
  }
  const { matched, missing } = found;
  // A dry run that has not listed all matches cannot tell which memories would stay.
  const isCut = dryRun === true && firstPages.some(({ next }) => next !== undefined);
  const facts = isCut ? [] : firstPages.flatMap((page) => page.memories);
  const lookalikes = await lookalikesLeftBy(client, space, facts, new Set([...facts.map(({ id }) => id), ...earlier]));
  const what = dryRun === true ? `would forget ${memories(matched)}` : `forgot ${memories(forgotten)}`;
  const versions = earlier.length > 0 && { earlier_versions: earlier };
  print(
    cli.stdout,
    json === true
      ? jsonText({ space, matched, forgotten, ...versions, missing_nodes: missing, ...lookalikeFields(lookalikes) })
      : `${what}${andEarlier} of ${space}`,
  );
  printLookalikes(cli, lookalikes, options);
  if (missing.length === 0) return exitCodes.ok;
  print(
    cli.stderr,
    harmless(`partial: what only ${missing.join(', ')} may have was not seen; run this again when all nodes are back`),
  );
  return exitCodes.partial;
}

/**
 * The filters for what the caller may forget, after the node has refused a filter. A refusal that other people's personal
 * memories have not caused comes again.
 *
 * @throws any other error
 */
function withoutOthers(client: ApiClient, filter: Filter, error: unknown): Filter[] {
  const isRefused = error instanceof EngramError && error.code === 'forbidden';
  const key = readSecretKey(client.target.key ?? '');
  if (!isRefused || key === undefined || filter.match?.[originKeys.owner] !== undefined) throw error;
  const { ofEverybody, ofPerson } = ownerFilters(key.id);
  return [ofEverybody, ofPerson].map((owner) => ({ ...filter, match: { ...filter.match, ...owner } }));
}

/** @returns the exit code */
export async function deleteSpace(cli: Cli, client: ApiClient, space: string, options: EraseOptions): Promise<number> {
  const { dryRun, json } = options;
  let answer = await withRetries(cli, () => client.deleteSpace(space, { dry_run: true }));
  const what = `space ${space} with ${memories(answer.memories)}`;
  for (const { metadata } of await optOutsIn(pagesOf(client), space))
    print(
      cli.stderr,
      harmless(
        `note: the opt-out of ${JSON.stringify(metadata?.[originKeys.projectName])} goes with the space; afterwards, run \`engram projects opt-out\` there again`,
      ),
    );
  if (dryRun !== true) {
    if (!(await isConfirmed(cli, options, `Delete ${what} permanently?`))) return declined(cli);
    const { generation, memories: counted } = answer;
    answer = { ...(await withRetries(cli, () => client.deleteSpace(space, { generation }))), memories: counted };
  }
  print(cli.stdout, json === true ? jsonText(answer) : `${dryRun === true ? 'would delete' : 'deleted'} ${what}`);
  return exitCodes.ok;
}

async function inSteps(
  cli: Cli,
  client: ApiClient,
  space: string,
  requests: readonly Filter[],
  progress: Progress,
): Promise<{ readonly matched: number; readonly missing: readonly string[] }> {
  const missing = new Set<string>();
  let matched = 0;
  let cursor: string | undefined;
  try {
    for (const request of requests)
      do {
        const body = { ...request, ...(cursor !== undefined && { cursor }) };
        const step = await withRetries(cli, () => client.forgetMatching(space, body));
        for (const node of step.missing_nodes) missing.add(node);
        matched += step.matched;
        progress.update(
          matched,
          request.confirm === true ? 'can be interrupted and run again' : 'nothing is changed yet',
        );
        cursor = step.next;
      } while (cursor !== undefined);
  } finally {
    progress.stop();
  }
  return { matched, missing: [...missing] };
}

/** @throws UsageError where nobody can be asked */
async function isConfirmed(cli: Cli, { yes }: EraseOptions, question: string): Promise<boolean> {
  if (yes === true) return true;
  // Input from a pipe is data, and no answer.
  if (cli.stderr.isTTY !== true || (cli.stdin as { readonly isTTY?: boolean }).isTTY !== true)
    throw new UsageError(
      `nothing was changed, because there is no terminal to confirm on: ${question}`,
      'Add --yes, or --dry-run to only count.',
    );
  return /^y(es)?$/i.test(await ask(cli, `${question} [y/N] `));
}

function declined(cli: Cli): number {
  print(cli.stderr, 'nothing changed');
  return exitCodes.failed;
}

function memories(count: number): string {
  return `${count} ${count === 1 ? 'memory' : 'memories'}`;
}

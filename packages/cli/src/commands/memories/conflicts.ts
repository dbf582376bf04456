import { conflictStrategies } from '@engram/memory/internal/choices';
import { Argument, Option, type Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { defaultCommand } from '../default-command.js';
import { withMemories } from '../connection/choose-node.js';
import { readCount, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';
import { localTime } from '../local-times.js';

interface ConflictOptions extends RemoteOptions {
  readonly space?: string;
}
interface ListOptions extends RemoteOptions {
  readonly all?: boolean;
  readonly limit?: number;
}
interface ResolveOptions extends ConflictOptions {
  readonly strategy: string;
  readonly choice?: number;
}

export function conflictsCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  const conflicts = program
    .command('conflicts')
    .description('resolve ids that received different memories during a network partition');
  const space = ['-s, --space <space>', 'where the memories are (default: default)'] as const;
  withRemoteOptions(defaultCommand(conflicts, 'list'))
    .description('list the ids; exits 3 if a node did not answer')
    .option('-a, --all', 'include resolved conflicts')
    .option('-n, --limit <count>', 'at most this many (default: 100)', readCount)
    .action((options: ListOptions) =>
      withMemories(cli, options, async (client) => exit(await listConflicts(cli, client, options))),
    );
  withRemoteOptions(conflicts.command('show'))
    .description('show the memories of one conflict, and what was decided')
    .argument('<id>', 'which conflict')
    .option(...space)
    .action((id: string, options: ConflictOptions) =>
      withMemories(cli, options, async (client) => exit(await showConflict(cli, client, id, options))),
    );
  withRemoteOptions(conflicts.command('resolve'))
    .description('resolve one conflict, or all of them')
    .addArgument(new Argument('[id]', 'which conflict (default: all that are open)'))
    .option(...space)
    .addOption(
      new Option('--strategy <strategy>', 'which memory is preferred')
        .choices(conflictStrategies)
        .makeOptionMandatory(),
    )
    .option('--choice <number>', 'for manual: the number that `show` prints', readCount)
    .action((id: string | undefined, options: ResolveOptions) =>
      withMemories(cli, options, (client) => resolveConflicts(cli, client, id, options)),
    );
  withRemoteOptions(conflicts.command('undo'))
    .description('undo the resolution of a conflict; memories that it added are forgotten')
    .argument('<id>', 'which conflict')
    .option(...space)
    .action((id: string, options: ConflictOptions) =>
      withMemories(cli, options, (client) => resolveConflicts(cli, client, id, { ...options, strategy: 'undo' })),
    );
}

function readConflicts(
  client: ApiClient,
  { limit = 1_000, all = false, space }: { limit?: number; all?: boolean; space?: string | undefined },
): Promise<Wire<'Conflicts'>> {
  const only = space === undefined ? '' : `&space=${encodeURIComponent(space)}`;
  return client.getCluster(`conflicts?limit=${limit}&all=${all}${only}`);
}

function warnIfPartial(cli: Cli, { missing_nodes }: Wire<'Conflicts'>): void {
  if (missing_nodes.length > 0)
    print(cli.stderr, `partial: there may be more conflicts; not asked: ${missing_nodes.join(', ')}`);
}

async function listConflicts(
  cli: Cli,
  client: ApiClient,
  { all = false, limit = 100, json }: ListOptions,
): Promise<number> {
  const list = await readConflicts(client, { limit, all });
  if (json === true) print(cli.stdout, jsonText(list));
  else if (list.conflicts.length === 0) print(cli.stdout, 'no conflicts');
  else {
    // A decision does not say whether a later memory has reopened its conflict.
    const open = all ? await readConflicts(client, { limit }) : list;
    const openIds = new Set(open.conflicts.map(({ memory_space, id }) => `${memory_space}/${id}`));
    const rows = list.conflicts.map(({ memory_space, id, kept, others, decision }) => [
      memory_space,
      id,
      String(others.length + (kept ? 1 : 0)),
      decision === undefined || decision.strategy === 'undo' || openIds.has(`${memory_space}/${id}`)
        ? 'open'
        : decision.strategy,
      kept?.content ?? '-',
    ]);
    print(cli.stdout, renderTable(['space', 'id', 'memories', 'state', 'served'], rows));
  }
  warnIfPartial(cli, list);
  return list.missing_nodes.length === 0 ? exitCodes.ok : exitCodes.partial;
}

async function showConflict(cli: Cli, client: ApiClient, id: string, options: ConflictOptions): Promise<number> {
  const space = options.space ?? 'default';
  const hasId = (conflict: Wire<'Conflict'>): boolean => conflict.id === id;
  const open = await readConflicts(client, { space });
  const isOpen = open.conflicts.some(hasId);
  const list = isOpen ? open : await readConflicts(client, { space, all: true });
  const found = list.conflicts.find(hasId);
  if (found === undefined) {
    warnIfPartial(cli, list);
    const same = (await readConflicts(client, { all: true })).conflicts.filter(hasId);
    const hint =
      same.length === 0
        ? '`engram conflicts list --all` shows the existing conflicts.'
        : `there is one in another space: --space ${same.map(({ memory_space }) => memory_space).join(' or ')}`;
    print(cli.stderr, `error: there is no conflict about ${space}/${id}\nhint: ${hint}`);
    return exitCodes.failed;
  }
  print(cli.stdout, options.json === true ? jsonText(found) : described(found, isOpen));
  return exitCodes.ok;
}

function described({ kept, others, decision }: Wire<'Conflict'>, isOpen: boolean): string {
  const rows = [kept, ...others].flatMap((memory, number) =>
    memory === undefined
      ? []
      : [[String(number), memory.confidence.toFixed(2), localTime(memory.stored_at), memory.content]],
  );
  const table = renderTable(['choice', 'confidence', 'stored', 'content'], rows);
  const note = kept === undefined ? '' : '\nchoice 0 has the id';
  if (decision === undefined) return `${table}${note}`;
  const made = decision.made.length === 0 ? '' : `; added ${decision.made.join(', ')}`;
  const reopened = isOpen ? 'open again: a memory arrived after it was ' : '';
  return `${table}${note}\n${decision.strategy === 'undo' ? 'the resolution was undone' : `${reopened}resolved by ${decision.strategy}${made}`}`;
}

async function resolveConflicts(
  cli: Cli,
  client: ApiClient,
  id: string | undefined,
  { space, strategy, choice, json }: ResolveOptions,
): Promise<void> {
  const answer = await client.postCluster<Wire<'ConflictsResolved'>>('conflicts/resolve', {
    strategy,
    ...(id !== undefined && { id }),
    ...(space !== undefined && { memory_space: space }),
    ...(choice !== undefined && { choice }),
  });
  if (json === true) return print(cli.stdout, jsonText(answer));
  for (const { memory_space, id: about, decision } of answer.conflicts) {
    const made = decision?.made ?? [];
    const what = strategy === 'undo' ? 'open again' : `resolved by ${strategy}`;
    print(cli.stdout, `${memory_space}/${about}: ${what}${made.length === 0 ? '' : `, added ${made.join(', ')}`}`);
  }
  print(cli.stdout, `${answer.remaining} ${answer.remaining === 1 ? 'conflict' : 'conflicts'} left`);
  if (id !== undefined) return;
  // The resolution has succeeded, also if this request fails.
  const left = await readConflicts(client, { limit: 1, space }).catch(() => undefined);
  if (left !== undefined) warnIfPartial(cli, left);
}

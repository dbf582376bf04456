/** The admin commands of a cluster: `engram cluster drain|undrain|decommission|rebalance|promote`. */
import { Option, type Command } from 'commander';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { forPeople } from '../output/hints.js';
import { readDuration, withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface WaitOptions extends RemoteOptions {
  /** Milliseconds. */
  readonly wait?: number | true;
}

interface RebalanceOptions extends WaitOptions {
  readonly dryRun?: boolean;
  readonly status?: boolean;
  readonly pause?: boolean;
  readonly resume?: boolean;
}

const waitDefaultMs = 600_000;
const askEveryMs = 1_000;
/** How many moves of a plan are printed in a table. */
const printedMax = 20;

export function clusterOperations(cluster: Command, cli: Cli, exit: (code: number) => void): void {
  const waiting = (command: Command): Command =>
    withRemoteOptions(command).addOption(
      new Option('--wait [duration]', 'wait this long for completion; exits 3 on timeout (default: 10m)').argParser(
        readDuration,
      ),
    );
  const nodeVerb = (name: 'drain' | 'undrain' | 'decommission', description: string): Command =>
    (name === 'undrain' ? withRemoteOptions(cluster.command(name)) : waiting(cluster.command(name)))
      .argument('<node>', 'id of the node')
      .description(description)
      .action((node: string, options: WaitOptions & { readonly force?: boolean }) =>
        withClient(cli, options, async (client) => exit(await operateOnNode(cli, client, name, node, options))),
      );
  nodeVerb('drain', 'move primaries away from a node, such as for an upgrade; its replicas stay');
  nodeVerb('undrain', 'cancel a drain or an unfinished decommission');
  nodeVerb('decommission', 'move all replicas away from a node, then remove it from the cluster').option(
    '--force',
    'proceed even if fewer nodes than replicas remain',
  );
  waiting(cluster.command('rebalance'))
    .description('rebalance replicas and primaries now, without waiting for the automatic round')
    .addOption(new Option('--dry-run', 'print what would be moved').conflicts(['status', 'pause', 'resume', 'wait']))
    .addOption(new Option('--status', 'print the progress').conflicts(['pause', 'resume', 'wait']))
    .addOption(new Option('--pause', 'start no new replica moves').conflicts(['resume', 'wait']))
    .addOption(new Option('--resume', 'resume replica moves').conflicts('wait'))
    .action((options: RebalanceOptions) =>
      withClient(cli, options, async (client) => exit(await rebalance(cli, client, options))),
    );
  withRemoteOptions(cluster.command('promote'))
    .argument('<space>', 'a memory space')
    .argument('[node]', 'the replica to promote (default: the most up-to-date one)')
    .description('promote another replica of a space to primary')
    .action((space: string, node: string | undefined, options: RemoteOptions) =>
      withClient(cli, options, (client) => promote(cli, client, space, node, options)),
    );
}

export async function operateOnNode(
  cli: Cli,
  client: ApiClient,
  verb: 'drain' | 'undrain' | 'decommission',
  node: string,
  options: WaitOptions & { readonly force?: boolean },
): Promise<number> {
  const path = `nodes/${encodeURIComponent(node)}/${verb}`;
  let duties = await client.postCluster<Wire<'NodeDuties'>>(options.force === true ? `${path}?force=true` : path);
  if (options.wait === undefined)
    return told(
      cli,
      options,
      duties,
      () => `${describe(duties)}${verb === 'undrain' || isDone(duties) ? '' : '\nfollow it with --wait'}`,
    );
  const inTime = await until(
    cli,
    options,
    async () => isDone((duties = await client.getCluster<Wire<'NodeDuties'>>(`${path}/status`))),
    () => describe(duties),
  );
  told(cli, options, duties, () => (inTime ? describe(duties) : `not done in time: ${describe(duties)}`));
  return inTime ? exitCodes.ok : exitCodes.degraded;
}

export async function rebalance(cli: Cli, client: ApiClient, options: RebalanceOptions): Promise<number> {
  if (options.dryRun === true) {
    const plan = await client.postCluster<Wire<'RebalancePlan'>>('rebalance?dry_run=true');
    return told(cli, options, plan, () => renderPlan(plan));
  }
  if (options.pause === true || options.resume === true) {
    const answer = await client.postCluster<Wire<'MovesPaused'>>(
      options.pause === true ? 'rebalance/pause' : 'rebalance/resume',
    );
    return told(cli, options, answer, () => `moves are ${answer.status}${answer.changed ? '' : ', as they were'}`);
  }
  if (options.status !== true) await client.postCluster('rebalance');
  let status = await client.getCluster<Wire<'RebalanceStatus'>>('rebalance/status');
  if (options.wait === undefined) {
    told(cli, options, status, () => describeMoves(status));
    return options.status === true && (status.state === 'stuck' || status.state === 'paused')
      ? exitCodes.degraded
      : exitCodes.ok;
  }
  const inTime = await until(
    cli,
    options,
    async () => (status = await client.getCluster<Wire<'RebalanceStatus'>>('rebalance/status')).state === 'complete',
    () => describeMoves(status),
  );
  told(cli, options, status, () => (inTime ? describeMoves(status) : `not done in time: ${describeMoves(status)}`));
  return inTime ? exitCodes.ok : exitCodes.degraded;
}

export async function promote(
  cli: Cli,
  client: ApiClient,
  space: string,
  node: string | undefined,
  options: RemoteOptions,
): Promise<void> {
  const answer = await client.postCluster<Wire<'PromotionStarted'>>(
    `spaces/${encodeURIComponent(space)}/promote-replica`,
    node === undefined ? {} : { node },
  );
  told(cli, options, answer, () =>
    answer.status === 'unchanged'
      ? `${answer.primary_node} leads ${space} already`
      : `asked ${answer.primary_node} to hand partition ${answer.partition} over${node === undefined ? '' : ` to ${node}`}; engram cluster rebalance --pause keeps rebalancing from moving it back`,
  );
}

function told(cli: Cli, { json }: RemoteOptions, answer: object, forPeople: () => string): number {
  print(cli.stdout, json === true ? jsonText(answer) : forPeople());
  return exitCodes.ok;
}

/** Polls until `isSo` returns true, and prints each change of the state. Returns false after the timeout. */
export async function until(
  cli: Cli,
  { wait, json }: WaitOptions,
  isSo: () => Promise<boolean>,
  describeNow: () => string,
): Promise<boolean> {
  const end = cli.now() + (typeof wait === 'number' ? wait : waitDefaultMs);
  let before: string | undefined;
  while (!(await isSo())) {
    const now = describeNow();
    if (json !== true && now !== before) print(cli.stderr, now);
    before = now;
    if (cli.now() >= end) return false;
    await cli.pause(askEveryMs, cli.interrupted);
    cli.interrupted.throwIfAborted();
  }
  return true;
}

function isDone({ status }: Wire<'NodeDuties'>): boolean {
  return status === 'drained' || status === 'done';
}

function describe({ node, status, state, primaries, copies, eta_seconds, blocked_by }: Wire<'NodeDuties'>): string {
  const isHandedOver = status === 'draining' && (state === 'removed' || (state === 'draining' && primaries === 0));
  const rest = isHandedOver
    ? 'waiting for its provisional writes'
    : state === 'decommissioning'
      ? `${copies} replicas to move`
      : state === 'draining'
        ? `${primaries} partitions to hand over`
        : `leads ${primaries} partitions, holds ${copies}`;
  const what =
    status === 'done'
      ? `${node} has left the cluster; it can be stopped`
      : status === 'drained'
        ? `${node} is drained: it leads nothing`
        : `${node} is ${state}: ${rest}`;
  return [
    what + (eta_seconds === undefined ? '' : `, about ${eta_seconds} s`),
    ...blocked_by.map((reason) => `  blocked: ${forPeople(reason)}`),
  ].join('\n');
}

function describeMoves({
  state,
  partitions_moved,
  partitions_remaining,
  under_way,
  eta_seconds,
  imbalance,
  imbalance_planned,
  blocked_by,
}: Wire<'RebalanceStatus'>): string {
  const rest =
    state === 'complete'
      ? ''
      : `, ${partitions_remaining} to move, ${under_way} under way${eta_seconds === undefined ? '' : `, about ${eta_seconds} s`}`;
  return [
    `${state}: ${partitions_moved} moved${rest}; imbalance ${percent(imbalance)}${state === 'complete' ? '' : `, then ${percent(imbalance_planned)}`}`,
    ...blocked_by.map((reason) => `  blocked: ${forPeople(reason)}`),
  ].join('\n');
}

function renderPlan({
  copies,
  primaries,
  copies_total,
  primaries_total,
  imbalance,
  imbalance_planned,
}: Wire<'RebalancePlan'>): string {
  const rows = [
    ...copies.map(({ partition, from, to }) => ['copy', String(partition), from ?? '(new)', to]),
    ...primaries.map(({ partition, from, to }) => ['primary', String(partition), from ?? '', to]),
  ];
  const shown = rows.slice(0, printedMax);
  return [
    `${copies_total} replicas would move and ${primaries_total} primaries change; imbalance ${percent(imbalance)}, then ${percent(imbalance_planned)}. Nothing was changed.`,
    ...(shown.length === 0 ? [] : [renderTable(['what', 'partition', 'from', 'to'], shown)]),
    ...(shown.length < copies_total + primaries_total
      ? [`and ${copies_total + primaries_total - shown.length} more; --json prints up to 1000 of each`]
      : []),
  ].join('\n');
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}

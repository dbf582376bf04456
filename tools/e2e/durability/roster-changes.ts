/** Changes the roster while clients write and read: one node joins and receives replicas, another one is removed. */
import type { Random } from '@engram/kernel';
import { within, type DrillCluster, type DrillNode } from './drill-cluster.js';

export interface ChangesOptions {
  readonly join: boolean;
  readonly decommission: boolean;
  readonly random: Random;
  readonly progress: (text: string) => void;
}

/** The answer of `/api/v1/cluster/balance`. */
interface Balance {
  readonly under_replicated: number;
  readonly nodes: readonly { readonly node: string; readonly copies: number; readonly primaries: number }[];
}

/** The answer of `/api/v1/cluster/rebalance/status`. */
interface Moves {
  readonly state: string;
  readonly partitions_remaining: number;
}

/** How long a change may take before it counts as stuck. */
const limitMs = 900_000;

/** @throws Error with the current state if one of the changes does not complete */
export async function runRosterChanges(
  cluster: DrillCluster,
  { join, decommission, random, progress }: ChangesOptions,
): Promise<void> {
  const [asked, ...others] = cluster.nodes as [DrillNode, ...DrillNode[]];
  if (join) progress(await addNode(cluster, asked));
  if (decommission) progress(await removeNode(cluster, asked, random.pick(others)));
}

async function addNode(cluster: DrillCluster, asked: DrillNode): Promise<string> {
  const from = performance.now();
  const node = await cluster.join(`node-${cluster.nodes.length + 1}`);
  let balance: Balance | undefined;
  let moves: Moves | undefined;
  const share = (): Balance['nodes'][number] | undefined => balance?.nodes.find((each) => each.node === node.name);
  await within(
    limitMs,
    () => `${node.name} has not received its share of replicas: ${JSON.stringify({ balance, moves })}`,
    async () => {
      balance = await cluster.ask<Balance>(asked, '/api/v1/cluster/balance');
      moves = await cluster.ask<Moves>(asked, '/api/v1/cluster/rebalance/status');
      return (share()?.copies ?? 0) > 0 && balance!.under_replicated === 0 && moves?.state === 'complete';
    },
  );
  node.isProtected = false;
  return `${node.name} joined and holds ${share()!.copies} copies after ${seconds(from)}`;
}

async function removeNode(cluster: DrillCluster, asked: DrillNode, node: DrillNode): Promise<string> {
  const from = performance.now();
  node.isProtected = true;
  const route = `/api/v1/cluster/nodes/${node.name}/decommission`;
  await within(
    60_000,
    `${asked.name} does not take ${node.name} out`,
    async () => (await cluster.ask(asked, route, 'POST')) !== undefined,
  );
  let last: unknown;
  await within(
    limitMs,
    () => `${node.name} has not left the roster: ${JSON.stringify(last)}`,
    async () => {
      const status = await cluster.ask<{ status: string }>(asked, `${route}/status`);
      last = status;
      return status?.status === 'done';
    },
  );
  const doneAfter = seconds(from);
  await cluster.stopPermanently(node);
  await within(
    60_000,
    () => `some nodes still count ${node.name}, which was removed: ${JSON.stringify(last)}`,
    async () => {
      const views = await Promise.all(
        cluster.nodes.map((each) => cluster.ask<{ total_nodes: number }>(each, '/api/v1/cluster/health')),
      );
      const balance = await cluster.ask<Balance>(asked, '/api/v1/cluster/balance');
      last = { views, balance };
      return (
        views.every((view) => view?.total_nodes === cluster.nodes.length) &&
        balance?.under_replicated === 0 &&
        balance.nodes.every((each) => each.node !== node.name)
      );
    },
  );
  return `${node.name} was out of the roster after ${doneAfter}, and has stopped`;
}

const seconds = (from: number): string => `${((performance.now() - from) / 1_000).toFixed(1)} s`;

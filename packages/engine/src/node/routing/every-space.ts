/** Lists the spaces of the whole cluster from the replicas on each node. */
import { EngramError, type NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import type { LocalEngine } from './request-context.js';
import { forEachConcurrent } from './for-each-concurrent.js';
import type { SpaceList } from './operations.js';
import type { Route } from './route.js';
import type { Router } from './router.js';

/** Maximum number of concurrent requests to other nodes. */
const askedAtOnceMax = 16;

/**
 * Lists the spaces in the replicas of this node. Partitions without a replica here are reported as missing. So are
 * partitions that this node is primary of but may not act for, because another node may have accepted writes since.
 *
 * @throws EngramError `not_ready` while this node does not know the map of its cluster.
 */
export function spacesHere(router: Router, engine: LocalEngine): SpaceList {
  const table = tableOf(router);
  const spaces = engine.spaces().filter(({ space }) => router.hasReplica(router.partitionOf(space)));
  const missing = new Missing();
  for (const [partition, { primary }] of table.entries()) {
    if (!router.hasReplica(partition)) missing.add(partition, primary, `${engine.nodeId} has no copy of them`);
    else if (primary === engine.nodeId && !router.cluster.leads(partition))
      missing.add(partition, primary, router.whyNotLeading);
  }
  return { spaces, missing: missing.parts };
}

/**
 * Asks the primaries of all partitions that this node is not primary of, and another replica where a primary does not
 * answer. A node answers for all of its replicas at once, so each node is asked only once, whatever the number of
 * partitions.
 *
 * @param ask Rejects when the node does not answer within `deadlineMs`.
 * @throws EngramError as {@link spacesHere}
 */
export async function everySpace(
  router: Router,
  engine: LocalEngine,
  ask: (node: NodeId, deadlineMs: number) => Promise<SpaceList>,
  budgetMs: number,
): Promise<SpaceList> {
  const table = tableOf(router);
  const endsAtMs = router.nowMs() + budgetMs;
  const answers = new Map<NodeId, SpaceList>();
  const failures = new Map<NodeId, string>();
  /** Nodes that answered without this partition, by partition. */
  const silentAbout = new Map<number, NodeId[]>();
  const decide = (partition: number): Route =>
    router.chooseRoute(
      partition,
      'read',
      'primary',
      new Set([...failures.keys(), ...(silentAbout.get(partition) ?? [])]),
    );
  for (;;) {
    const routes = table.map((_placement, partition) => decide(partition));
    const unasked = [
      ...new Set(routes.flatMap((route) => (route.kind === 'remote' && !answers.has(route.node) ? [route.node] : []))),
    ];
    if (unasked.length === 0) {
      // Read last, because this node may have become primary of more partitions during the requests.
      answers.set(engine.nodeId, spacesHere(router, engine));
      return { spaces: merged(router, routes, answers, engine.nodeId), missing: missingOf(table, routes, failures) };
    }
    await forEachConcurrent(askedAtOnceMax, unasked, async (node) => {
      // Half of the remaining time, so that another replica can be asked after a timeout.
      const leftMs = (endsAtMs - router.nowMs()) / 2;
      try {
        if (leftMs < 1) throw new EngramError('deadline_exceeded', `${node} was not asked within ${budgetMs} ms.`);
        const answer = await ask(node, leftMs);
        answers.set(node, answer);
        for (const partition of answer.missing.flatMap(({ partitions }) => partitions))
          silentAbout.set(partition, [...(silentAbout.get(partition) ?? []), node]);
      } catch (error) {
        if (!(error instanceof EngramError)) throw error;
        failures.set(node, error.message.replace(/\.$/, ''));
      }
    });
  }
}

/** Empty for a node that belongs to no cluster, because such a node has all spaces itself. */
function tableOf({ cluster }: Router): ClusterMap['table'] {
  const map = cluster.map();
  if (map !== undefined || cluster.clusterId() === undefined) return map?.table ?? [];
  throw new EngramError(
    'not_ready',
    'This node does not know the map of its cluster yet, so it cannot list the spaces.',
    { hint: 'Try again in a moment, or ask another node.' },
  );
}

/**
 * Includes every space that any replica has. Its numbers come from the node that answers for the partition, if that
 * node has the space.
 */
function merged(
  router: Router,
  routes: readonly Route[],
  answers: ReadonlyMap<NodeId, SpaceList>,
  self: NodeId,
): SpaceList['spaces'] {
  const found = new Map<string, SpaceList['spaces'][number]>();
  for (const [node, { spaces }] of answers) {
    for (const summary of spaces) {
      const route = routes[router.partitionOf(summary.space)];
      const answerer = route?.kind === 'remote' ? route.node : self;
      if (answerer === node || !found.has(summary.space)) found.set(summary.space, summary);
    }
  }
  return [...found.values()].sort((a, b) => (a.space < b.space ? -1 : 1));
}

function missingOf(
  table: ClusterMap['table'],
  routes: readonly Route[],
  failures: ReadonlyMap<NodeId, string>,
): SpaceList['missing'] {
  const missing = new Missing();
  for (const [partition, route] of routes.entries()) {
    const { primary } = table[partition]!;
    if (route.kind === 'unavailable') missing.add(partition, primary, failures.get(primary) ?? route.reason);
    else if (route.staleReason !== undefined)
      missing.add(partition, primary, `${route.staleReason}; a copy answered, which may lack the latest spaces`);
  }
  return missing.parts;
}

/** Missing partitions grouped by node and reason: an outage has few reasons and affects many partitions. */
class Missing {
  readonly #parts = new Map<
    string,
    { readonly partitions: number[]; readonly node: NodeId; readonly reason: string }
  >();

  get parts(): SpaceList['missing'] {
    return [...this.#parts.values()];
  }

  add(partition: number, node: NodeId, reason: string): void {
    const key = `${node} ${reason}`;
    const known = this.#parts.get(key);
    if (known === undefined) this.#parts.set(key, { partitions: [partition], node, reason });
    else known.partitions.push(partition);
  }
}

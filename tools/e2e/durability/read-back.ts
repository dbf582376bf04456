/** Checks whether a healed cluster has all acknowledged memories, through every node and in every replica. */
import { setTimeout as pause } from 'node:timers/promises';
import { checkState } from './check.js';
import type { DrillClient, PlacedAttempt } from './drill-client.js';
import type { DrillCluster, DrillNode, PlacedPartition } from './drill-cluster.js';

export interface SpaceOfDrill {
  readonly space: string;
  readonly partition: number;
}

/** How many memories are also read one by one, by id. All of them are read as lists. */
const byIdMost = 2_000;
/** Maximum number of reads in flight. */
const readers = 32;
/** How long a read is repeated if the node neither returns the memory nor reports it as missing. */
const patienceMs = 30_000;

/** @returns the violations, one line each */
export async function readBack(
  cluster: DrillCluster,
  client: DrillClient,
  spaces: readonly SpaceOfDrill[],
  attempts: readonly PlacedAttempt[],
): Promise<string[]> {
  const bySpace = new Map(spaces.map(({ space }) => [space, attempts.filter((attempt) => attempt.space === space)]));
  const table = await cluster.partitions();
  return [
    ...(await countsDiffer(cluster, spaces, table, 60_000)),
    ...(await listed(cluster, client, spaces, table, bySpace)),
    ...(await eachById(cluster, client, attempts)),
  ];
}

/** Checks that all replicas of a space have the same number of memories. They may need a moment for that. */
async function countsDiffer(
  cluster: DrillCluster,
  spaces: readonly SpaceOfDrill[],
  table: readonly PlacedPartition[],
  limitMs: number,
): Promise<string[]> {
  for (const began = performance.now(); ; await pause(200)) {
    const counts = new Map<string, ReadonlyMap<string, number>>();
    for (const node of cluster.nodes)
      counts.set(
        node.name,
        new Map((await cluster.spacesOn(node)).map(({ space_id, memories }) => [space_id, memories])),
      );
    const different = spaces.flatMap(({ space, partition }) => {
      const held = copiesOf(table, partition).map((name) => `${name} ${counts.get(name)?.get(space) ?? 0}`);
      return new Set(held.map((each) => each.split(' ')[1])).size > 1
        ? [`counts: ${space} (partition ${partition}): ${held.join(', ')}`]
        : [];
    });
    if (different.length === 0 || performance.now() - began > limitMs) return different;
  }
}

/** Reads every space through every node, and then from each replica. */
async function listed(
  cluster: DrillCluster,
  client: DrillClient,
  spaces: readonly SpaceOfDrill[],
  table: readonly PlacedPartition[],
  bySpace: ReadonlyMap<string, readonly PlacedAttempt[]>,
): Promise<string[]> {
  const wrong: string[] = [];
  const work = spaces.flatMap(({ space, partition }) => [
    ...cluster.nodes.map((node) => ({ space, node, own: false })),
    ...copiesOf(table, partition)
      .flatMap((name) => cluster.named(name) ?? [])
      .map((node) => ({ space, node, own: true })),
  ]);
  await inTurns(work, 4, async ({ space, node, own }) => {
    const where = `${own ? 'the copy of' : 'asked through'} ${node.name}, ${space}`;
    let found = await client.list(node, space, own);
    for (
      const began = performance.now();
      found === undefined && performance.now() - began < patienceMs;
      await pause(200)
    )
      found = await client.list(node, space, own);
    if (found === undefined) wrong.push(`unread: ${where}: it does not answer`);
    else
      wrong.push(...checkState(bySpace.get(space)!, found).map(({ kind, detail }) => `${kind}: ${where}: ${detail}`));
  });
  return wrong;
}

/** Reads a sample from the whole drill by id through every node: acknowledged memories exist, forgotten ones do not. */
async function eachById(
  cluster: DrillCluster,
  client: DrillClient,
  attempts: readonly PlacedAttempt[],
): Promise<string[]> {
  const wrong: string[] = [];
  const all = attempts.filter(({ outcome, forgotten }) => outcome === 'ok' && forgotten !== 'info');
  const every = Math.max(1, Math.ceil(all.length / byIdMost));
  const known = all.filter((_, at) => at % every === 0);
  await inTurns(
    known.flatMap((attempt) => cluster.nodes.map((node) => ({ attempt, node }))),
    readers,
    async ({ attempt, node }) => {
      const { status, content } = await read(client, node, attempt);
      const right = attempt.forgotten === 'ok' ? status === 404 : status === 200 && content === attempt.content;
      if (!right)
        wrong.push(
          `by id: ${node.name} answers ${status} for ${attempt.id} in ${attempt.space}${attempt.forgotten === 'ok' ? ', which was forgotten' : ''}`,
        );
    },
  );
  return wrong;
}

/** A node may be busy or unable to answer at the moment. The request is then repeated, as by any client. */
async function read(
  client: DrillClient,
  node: DrillNode,
  { space, id }: PlacedAttempt,
): Promise<{ readonly status: number; readonly content?: string }> {
  for (const began = performance.now(); ; await pause(200)) {
    const answer = await client.get(node, space, id!);
    if (answer.status === 200 || answer.status === 404 || performance.now() - began > patienceMs) return answer;
  }
}

function copiesOf(table: readonly PlacedPartition[], partition: number): readonly string[] {
  const placement = table.find(({ id }) => id === partition);
  return placement === undefined ? [] : [placement.primary, ...placement.replicas];
}

async function inTurns<Item>(items: readonly Item[], most: number, work: (item: Item) => Promise<void>): Promise<void> {
  let next = 0;
  await Promise.all(
    Array.from({ length: most }, async () => {
      while (next < items.length) await work(items[next++]!);
    }),
  );
}

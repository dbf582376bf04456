import { setTimeout as pause } from 'node:timers/promises';
import type { PlayNode } from './play-node.js';

type Node = Pick<PlayNode, 'name' | 'url' | 'state'>;

/** What a node does from its start to its first write, in this order. */
const steps: readonly (readonly [words: string, isDone: (node: Node) => boolean | Promise<boolean>])[] = [
  ['has started', ({ state }) => state === 'running'],
  ['has joined the cluster', hasReplicas],
  ['takes writes', async (node) => (await ask(node, '/readyz')) !== undefined],
];

/** Each step of any node renews this time. Loading the sources is one step, and takes minutes on a busy machine. */
const standstillMinutesMax = 5;

/** Reports each step of each node, and resolves when all take writes. */
export async function followStartUp(
  nodes: readonly Node[],
  report: (name: string, words: string) => void,
): Promise<void> {
  const remaining = new Map(nodes.map((node) => [node, [...steps]]));
  for (let steppedAt = performance.now(); remaining.size > 0; await pause(250)) {
    const stopped = nodes.find(({ state }) => state === 'stopped');
    if (stopped) throw new Error(`${stopped.name} has stopped; see what it says above.`);
    for (const [node, ahead] of remaining) {
      if (!(await ahead[0]![1](node))) continue;
      report(node.name, ahead.shift()![0]);
      steppedAt = performance.now();
      if (ahead.length === 0) remaining.delete(node);
    }
    if (performance.now() - steppedAt > standstillMinutesMax * 60_000)
      throw new Error(`The nodes have made no progress for ${standstillMinutesMax} minutes; see what they say above.`);
  }
}

async function hasReplicas(node: Node): Promise<boolean> {
  const status = await ask(node, '/api/v1/cluster/replication/status');
  const { leading = 0, following = 0 } = JSON.parse(status ?? '{}') as { leading?: number; following?: number };
  return leading + following > 0;
}

/** The body of a successful response. */
async function ask({ url }: Node, path: string): Promise<string | undefined> {
  try {
    const response = await fetch(url + path, { signal: AbortSignal.timeout(10_000) });
    const body = await response.text();
    return response.ok ? body : undefined;
  } catch {
    return undefined;
  }
}

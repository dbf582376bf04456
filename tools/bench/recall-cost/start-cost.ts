/** The CPU time that built nodes take to store a large space, and to start with it. */
import type { ServerProcess } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import { storeBody } from '../corpus.js';
import { FILLED_SPACE } from '../filled-node.js';
import { expectMemories, recallOnce, storeStreamed } from '../node-api.js';
import { usedSeconds } from '../node-cost.js';
import { Costs, inTurns, slicesOf, type Pair } from './costs.js';

export async function compareStarts(world: BenchContext, other: string, rounds: number): Promise<string> {
  const { corpus, sizes } = world;
  const starters = ([{ checkout: other }, 'build'] as const).map((from) => {
    const directory = world.directory();
    return () => world.startNode(directory, { from });
  });
  const costs = new Costs();

  const nodes: Pair<ServerProcess> = [await starters[0]!(), await starters[1]!()];
  const lines = Array.from({ length: sizes.memories }, (_, at) =>
    Buffer.from(`${storeBody(corpus, at, FILLED_SPACE).toString()}\n`),
  );
  // A node commits to its store after it has answered, so the time between its turns counts too.
  const counted = new Map(nodes.map((node) => [node, usedSeconds(node)]));
  const stored = await inTurns(nodes, slicesOf(lines, 5_000), async (node, slice) => {
    await storeStreamed(node.url, slice);
    const before = counted.get(node)!;
    return counted.set(node, usedSeconds(node)).get(node)! - before;
  });
  costs.add('a write in a stream, µs', stored, sizes.memories / 1e6);
  for (const node of nodes) await node.kill('SIGTERM');

  for (let round = 0; round < rounds; round += 1) {
    const seconds = await inTurns(
      [starters[0]!, starters[1]!],
      [corpus.cue(round).text],
      async (start, cue) => {
        const node = await start();
        await recallOnce(node.url, FILLED_SPACE, cue);
        const used = usedSeconds(node);
        await expectMemories(node.url, FILLED_SPACE, sizes.memories);
        await node.kill('SIGTERM');
        return used;
      },
      round,
    );
    costs.add('a start and its first recall, s', seconds);
  }
  return costs.render(`A node with ${sizes.memories} memories: CPU time`);
}

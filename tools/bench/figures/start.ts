/** The time from the spawn of a node to the response to its first recall, compared with a node that has one memory. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { ServerProcess } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import { storeBody } from '../corpus.js';
import type { Figure } from '../figure.js';
import { copyOfFilled, FILLED_SPACE, storeAll } from '../filled-node.js';
import { runHttpLoad } from '../http-load.js';
import { countMemories, recallOnce } from '../node-api.js';
import { ratioOf } from '../rounds.js';

const LOAD_MS = 1_000;
const CONNECTIONS = 64;
/** The log keeps 128 MiB: with more memories, its first ones are only in the store. */
const MEMORIES_IN_LOG = 300_000;

export async function measureStart(world: BenchContext): Promise<Figure> {
  const { corpus, sizes } = world;
  const full = await copyOfFilled(world);
  const empty = world.directory();
  const first = await world.startNode(empty);
  await storeAll(first.url, 1, () => storeBody(corpus, corpus.cue(0).memory, FILLED_SPACE));
  await first.kill('SIGTERM');

  /** @param unsure memories that may have become durable without a response */
  const start = async (seconds: number[], directory: string, expected: number, unsure = 0): Promise<ServerProcess> => {
    const node = await world.startNode(directory);
    const readyAt = performance.now();
    await recallOnce(node.url, FILLED_SPACE, corpus.cue(0).text);
    seconds.push((node.startMs + performance.now() - readyAt) / 1_000);
    const found = await countMemories(node.url, FILLED_SPACE);
    if (found < expected || found > expected + unsure)
      throw new Error(`${expected} memories were acknowledged, but the node started with ${found}`);
    return node;
  };
  const [baseline, stopped, killed, replayed]: [number[], number[], number[], number[]] = [[], [], [], []];
  let held = sizes.memories;
  for (let round = 1; round <= sizes.starts; round += 1) {
    world.progress(`start, round ${round} of ${sizes.starts}`);
    const acknowledged = await killUnderLoad(world, await start(stopped, full, held));
    const node = await start(killed, full, held + acknowledged, CONNECTIONS);
    held = await countMemories(node.url, FILLED_SPACE);
    await node.kill('SIGTERM');
    await (await start(baseline, empty, 1)).kill('SIGTERM');
    if (sizes.memories > MEMORIES_IN_LOG) continue;
    const withoutStore = await copyOfFilled(world);
    rmSync(join(withoutStore, 'store'), { recursive: true });
    await (await start(replayed, withoutStore, sizes.memories)).kill('SIGTERM');
  }
  const what = `start with ${sizes.memories} to the first recall ÷ an empty node`;
  return {
    name: 'start',
    title: `Start-up with ${sizes.memories} memories`,
    bars: [],
    findings: [
      ratioOf(`${what}, after a clean stop`, stopped, baseline, 's', { atMost: 2 }),
      ratioOf(`${what}, after kill -9 under load`, killed, baseline, 's', { atMost: 2 }),
      ...(replayed.length > 0 ? [ratioOf(`${what}, with the store lost`, replayed, baseline, 's')] : []),
    ],
    notes: ['Files are in the page cache. After every start the node had all acknowledged memories.'],
  };
}

/** @returns how many memories were acknowledged before the kill */
async function killUnderLoad({ corpus }: BenchContext, node: ServerProcess): Promise<number> {
  let acknowledged = 0;
  const cut = runHttpLoad({
    url: node.url,
    path: '/api/v1/memory',
    bodies: Array.from({ length: 1_024 }, (_, index) => storeBody(corpus, index, FILLED_SPACE)),
    connections: CONNECTIONS,
    expectStatus: 201,
    forMs: LOAD_MS * 60,
    check: () => void (acknowledged += 1),
  }).catch(() => undefined);
  await pause(LOAD_MS);
  await node.kill('SIGKILL');
  await cut;
  if (acknowledged === 0) throw new Error('no store was acknowledged before the kill');
  return acknowledged;
}

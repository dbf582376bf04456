/** Stores and recalls at full rate on one node: what is left of each when both run at the same time. */
import type { BenchContext } from '../bench-context.js';
import { liveStoreBody } from '../corpus.js';
import type { Figure } from '../figure.js';
import { copyOfFilled, FILLED_SPACE } from '../filled-node.js';
import type { Requests } from '../http-connection.js';
import { httpCallers } from '../http-load.js';
import { expectMemories } from '../node-api.js';
import { usedSeconds } from '../node-cost.js';
import { inTurns, ratioOf, Series } from '../rounds.js';

/** Stores fill another space than recalls read, so that all rounds recall among the same memories. */
const WRITTEN = 'written';
const STORE_CONNECTIONS = 64;
const RECALL_CONNECTIONS = 8;
const BODIES = 8_192;

export async function measureMixed(world: BenchContext): Promise<Figure> {
  const { corpus, sizes } = world;
  const node = await world.startNode(await copyOfFilled(world));
  let stored = 0;
  const storing = {
    path: '/api/v1/memory',
    bodies: Array.from({ length: BODIES }, (_, index) => liveStoreBody(corpus, index, WRITTEN)),
    expectStatus: 201,
    check: () => void (stored += 1),
  };
  const recalling = { path: '/api/v1/recall', bodies: cueBodies(world), expectStatus: 200, check: expectHits };
  const series = (label: string, requests: Requests, connections: number): Series =>
    new Series(
      {
        label: `${label}, ${connections} connections`,
        cpuSeconds: () => usedSeconds(node),
        open: (count) => httpCallers(node.url, requests, count),
      },
      connections,
    );
  const both = (how: string): [Series, Series] => [
    series(`stores ${how}`, storing, STORE_CONNECTIONS),
    series(`recalls ${how}`, recalling, RECALL_CONNECTIONS),
  ];
  for (const one of both('to warm up')) await one.round(sizes.warmUpMs);
  const [[stores, recalls], together] = [both('alone'), both('together')];
  await inTurns(world, [[stores], together, [recalls]], sizes.rounds, (loads) =>
    Promise.all(loads.map((one) => one.round(sizes.roundMs * 0.3))),
  );
  await expectMemories(node.url, WRITTEN, stored);
  await node.kill('SIGTERM');
  return {
    name: 'mixed',
    title: `Stores, and recalls among ${sizes.memories} memories, at the same time on one node`,
    // The CPU time of a shared round cannot be split between its two loads.
    bars: [stores.bar(), recalls.bar(), ...together.map((one) => one.bar()).map(({ serverMicros: _, ...bar }) => bar)],
    findings: [
      ratioOf('stores beside recalls ÷ alone', together[0].perSecond, stores.perSecond, '/s', { atLeast: 0.5 }),
      ratioOf('recalls beside stores ÷ alone', together[1].perSecond, recalls.perSecond, '/s', { atLeast: 0.5 }),
    ],
    notes: ['The load shares the cores with the node.'],
  };
}

function cueBodies({ corpus, sizes }: BenchContext): Buffer[] {
  return Array.from({ length: sizes.cues }, (_, index) =>
    Buffer.from(JSON.stringify({ cue: { text: corpus.cue(index).text }, spaces: [FILLED_SPACE], limit: 10 })),
  );
}

function expectHits(body: Buffer): void {
  if (!body.includes('"score"')) throw new Error(`a recall found nothing: ${body.toString().slice(0, 500)}`);
}

/** Stores and recalls at full rate on one node: what is left of each when both run at the same time. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Figure } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import { runHttpLoad, type HttpLoad } from '../http-load.js';
import { expectMemories, storeStreamed } from '../node-api.js';
import { processorSeconds } from '../process-facts.js';
import { interleavedRatio, median, noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';
import { liveStoreBody, storeBody } from '../corpus.js';

/** Recalls read one space while stores fill another, so that all rounds recall among the same memories. */
const RECALLED = 'recalled';
const WRITTEN = 'written';
const STORE_CONNECTIONS = 64;
const RECALL_CONNECTIONS = 8;
const BODIES = 8_192;

class Series {
  readonly latency = new LatencyHistogram();
  readonly perSecond: number[] = [];

  constructor(
    readonly label: string,
    readonly load: Omit<HttpLoad, 'forMs' | 'latency'>,
  ) {}
}

export async function measureMixed(world: BenchContext): Promise<Figure> {
  const { corpus, sizes, progress } = world;
  const node = await world.startNode(world.directory());
  progress(`mixed, storing ${sizes.memories} memories`);
  const memories = Array.from({ length: sizes.memories }, (_, index) => index);
  await storeStreamed(
    node.url,
    memories.map((index) => Buffer.concat([storeBody(corpus, index, RECALLED), Buffer.from('\n')])),
  );
  const storing = {
    url: node.url,
    path: '/api/v1/memory',
    bodies: memories.slice(0, BODIES).map((index) => liveStoreBody(corpus, index, WRITTEN)),
    connections: STORE_CONNECTIONS,
    expectStatus: 201,
  };
  const recalling = {
    url: node.url,
    path: '/api/v1/recall',
    bodies: Array.from({ length: sizes.cues }, (_, index) =>
      Buffer.from(JSON.stringify({ cue: { text: corpus.cue(index).text }, spaces: [RECALLED], limit: 10 })),
    ),
    connections: RECALL_CONNECTIONS,
    expectStatus: 200,
  };
  const stores = new Series(`stores alone, ${STORE_CONNECTIONS} connections (baseline)`, storing);
  const recalls = new Series(`recalls alone, ${RECALL_CONNECTIONS} connections`, recalling);
  const storesBeside = new Series('stores beside recalls', storing);
  const recallsBeside = new Series('recalls beside stores', recalling);

  let stored = 0;
  /** Runs these loads at the same time. Returns the processor time of the node per second. */
  const round = async (together: readonly Series[], forMs: number, record = true): Promise<number> => {
    // Commits to the store that are left from the previous round must not count in this one.
    await pause(600);
    const before = processorSeconds(node.pid) ?? NaN;
    const results = await Promise.all(
      together.map(async ({ load, latency }) => runHttpLoad({ ...load, forMs, ...(record && { latency }) })),
    );
    const used = (processorSeconds(node.pid) ?? NaN) - before;
    for (const [index, { answers, perSecond }] of results.entries()) {
      const series = together[index]!;
      if (series.load === storing) stored += answers;
      if (record) series.perSecond.push(perSecond);
    }
    return used / (forMs / 1_000);
  };
  for (const one of [stores, recalls]) await round([one], sizes.warmUpMs, false);
  const used: { stores: number; recalls: number; both: number }[] = [];
  for (let index = 0; index < sizes.rounds; index += 1) {
    progress(`mixed, round ${index + 1} of ${sizes.rounds}`);
    const [storesUsed, recallsUsed] = [await round([stores], sizes.roundMs), await round([recalls], sizes.roundMs)];
    used.push({
      stores: storesUsed,
      recalls: recallsUsed,
      both: await round([storesBeside, recallsBeside], sizes.roundMs),
    });
  }
  await round([stores], sizes.roundMs);
  await round([recalls], sizes.roundMs);
  await expectMemories(node.url, WRITTEN, stored);
  await node.kill('SIGTERM');

  const ofStores = interleavedRatio(storesBeside.perSecond, stores.perSecond);
  const ofRecalls = interleavedRatio(recallsBeside.perSecond, recalls.perSecond);
  /** What both would use if a request cost as much as alone. */
  const expected = used.map(
    (round, index) =>
      (round.stores * storesBeside.perSecond[index]!) / stores.perSecond[index]! +
      (round.recalls * recallsBeside.perSecond[index]!) / recalls.perSecond[index]!,
  );
  return {
    name: 'mixed',
    title: `Stores, and recalls among ${sizes.memories} memories, at the same time on one node`,
    bars: [stores, storesBeside, recalls, recallsBeside].map(({ label, perSecond, latency }) => ({
      label,
      perSecond,
      latency: latency.summary(),
    })),
    findings: [
      { label: 'stores beside recalls ÷ alone', ...rangeOf(ofStores), unit: '×', aim: { atLeast: 0.5 } },
      { label: 'recalls beside stores ÷ alone', ...rangeOf(ofRecalls), unit: '×', aim: { atLeast: 0.5 } },
      { label: 'both ratios together', value: ofStores.value + ofRecalls.value, unit: '×' },
      {
        label: 'processor time ÷ that of the same requests alone',
        value: median(used.map(({ both }, index) => both / expected[index]!)),
        unit: '×',
      },
    ],
    noise: { ...noiseOf(stores.perSecond), baseline: stores.label, unit: 'per second' },
    notes: ['One thread answers both, and the load comes from the same two cores.'],
  };
}

function rangeOf(ratio: { value: number; lowest: number; highest: number }): {
  value: number;
  range: [number, number];
} {
  return { value: ratio.value, range: [ratio.lowest, ratio.highest] };
}

/** The CPU time of a search whose replicas stream their hits, beside one whose replicas return arrays: `npm run bench -- query-streams`. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createSearch, type Replica } from '@engram/query';
import { median } from '../ratio.js';

const ROUNDS = 9;
const HITS_PER_ROUND = 50_000;

interface Hit {
  readonly id: string;
  readonly rank: number;
}

/** The first half of the shards answer at once with poor hits, so that no later stream can be cut early. */
function searchOf(shardCount: number, limit: number, isStream: boolean): () => Promise<readonly Hit[]> {
  function replicaOf(shard: number): Replica<string, Hit> {
    const isEarly = shard < shardCount / 2;
    const firstRank = (isEarly ? 1e9 : 0) + shard;
    const hits = Array.from({ length: limit }, (_, at) => ({
      id: `${shard}-${at}`,
      rank: firstRank + at * shardCount,
    }));
    async function all(): Promise<readonly Hit[]> {
      if (!isEarly) await nextTurn();
      return hits;
    }
    async function* oneByOne(): AsyncIterable<Hit> {
      for (const hit of await all()) yield hit;
    }
    return isStream ? oneByOne : all;
  }
  const shards = Array.from({ length: shardCount }, (_, shard) => [`s${shard}`, { replicas: [replicaOf(shard)] }]);
  const search = createSearch<string, Hit>({
    shards: Object.fromEntries(shards),
    order: (a, b) => a.rank - b.rank,
    key: ({ id }) => id,
  });
  return async () => (await search('', { limit, deadlineMs: 60_000, partial: 'refuse' })).hits;
}

async function cpuMsOf(search: () => Promise<unknown>, count: number): Promise<number> {
  const before = process.cpuUsage();
  for (let done = 0; done < count; done++) await search();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000 / count;
}

const rows = [];
for (const { shards, limit } of [
  { shards: 32, limit: 200 },
  { shards: 8, limit: 10 },
  { shards: 256, limit: 50 },
  { shards: 4, limit: 5_000 },
]) {
  const ofArrays = searchOf(shards, limit, false);
  const ofStreams = searchOf(shards, limit, true);
  assert.deepEqual(await ofStreams(), await ofArrays());
  const count = Math.ceil(HITS_PER_ROUND / shards / limit);
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++)
    rounds.push({ arrays: await cpuMsOf(ofArrays, count), streams: await cpuMsOf(ofStreams, count) });
  rows.push({
    shards,
    limit,
    'arrays, ms': Number(median(rounds.map(({ arrays }) => arrays)).toFixed(2)),
    'streams, ms': Number(median(rounds.map(({ streams }) => streams)).toFixed(2)),
    'streams ÷ arrays': Number(median(rounds.map(({ arrays, streams }) => streams / arrays)).toFixed(2)),
  });
}
console.log(`CPU time of one search, including its replicas. The median of ${ROUNDS} alternating rounds.`);
console.table(rows);

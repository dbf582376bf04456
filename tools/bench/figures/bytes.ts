/** The size of a stored memory on disk and in memory, compared with its JSON. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Bar, Figure } from '../figure.js';
import { FILLED_SPACE } from '../filled-node.js';
import { expectMemories } from '../node-api.js';
import { residentBytes, type ResidentBytes } from '../process-facts.js';
import { noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';

const restartedLabel = 'resident after a restart';
/** For how long a node is idle before it is measured. */
const REST_MS = 2_000;
/** The aim holds from this size on. In a smaller space, much is what any space costs: the cache of words, and room for garbage. */
const AIM_MEMORIES = 1_000_000;

export async function measureBytes(world: BenchContext): Promise<Figure> {
  const filled = await world.filled();
  const { memories, jsonBytes, storeDiskBytes, logDiskBytes, residentEmpty, residentLoaded } = filled;

  world.progress('bytes: a restarted and an empty node');
  const restarted = await restedNode(world, filled.dataDirectory, memories);
  const emptyAgain = await restedNode(world, world.directory(), 0);

  const perMemory = (bytes: number): number => bytes / memories;
  const jsonPer = perMemory(jsonBytes);
  const rss = (now: ResidentBytes): number => perMemory(now.total - residentEmpty.total);
  const anonymous = (now: ResidentBytes): number | undefined =>
    now.anonymous === undefined || residentEmpty.anonymous === undefined
      ? undefined
      : perMemory(now.anonymous - residentEmpty.anonymous);
  const rows: readonly (readonly [string, number | undefined])[] = [
    ['store on disk', perMemory(storeDiskBytes)],
    ['log on disk (kept up to wal.retain_bytes)', perMemory(logDiskBytes)],
    ['store and log on disk', perMemory(storeDiskBytes + logDiskBytes)],
    ['resident after the load', rss(residentLoaded)],
    [restartedLabel, rss(restarted)],
    ['of that, not mapped files', anonymous(restarted)],
  ];
  const aimedAt = memories >= AIM_MEMORIES ? restartedLabel : undefined;
  return {
    name: 'bytes',
    title: `Bytes per stored memory, ${memories} memories`,
    bars: [] satisfies Bar[],
    findings: [
      { label: 'JSON as it was sent (baseline)', value: jsonPer, unit: 'bytes' },
      ...rows.flatMap(([label, value]) =>
        value === undefined
          ? []
          : [
              { label, value, unit: 'bytes' as const, ...(label === aimedAt && { aim: { atMost: 600 } }) },
              { label: `${label} ÷ JSON`, value: value / jsonPer, unit: '×' as const },
            ],
      ),
    ],
    noise: {
      ...noiseOf([residentEmpty.total, emptyAgain.total]),
      baseline: 'resident bytes of an empty node',
      unit: 'bytes',
    },
    notes: [
      'Resident bytes are the difference to a node with an empty directory. The share of mapped files is the page cache of the store, which the system takes back when it needs it.',
      `The log keeps what replicas may still have to fetch (128 MiB by default), so it does not grow with the memories beyond that.`,
    ],
  };
}

/** The resident bytes of a node that has loaded all memories and then been idle for a while. */
async function restedNode(world: BenchContext, dataDirectory: string, expected: number): Promise<ResidentBytes> {
  const node = await world.startNode(dataDirectory);
  await expectMemories(node.url, FILLED_SPACE, expected);
  await pause(REST_MS);
  const resident = residentBytes(node.pid);
  await node.kill('SIGTERM');
  return resident;
}

import { expect, onTestFinished, test } from 'vitest';
import { nightly } from '../../../../../test-tier.js';
import { Cluster } from '../../../src/testing/simulate-cluster.js';
import { scheduleInFullStore } from './full-cache.js';
import { formatsUpTo } from './operator.js';
import { admitForks, evictAnything, releaseAtOnce, storeBugs } from './planted-bugs.js';
import { runStoreTrial } from './store-trial.js';

test.each([1, 2, 4, ...nightly(3, 5, 13, 24), 7, 70011, 81043, 81061, 81136, 300254, 400235])(
  'each key is linearizable under the faults of seed %i',
  async (seed) => {
    expect((await runStoreTrial({ seed })).violations).toEqual([]);
  },
);

test('a trial reaches the rules that keep a log short', async () => {
  const { violations, facts } = await runStoreTrial({ seed: 123 });
  expect(violations).toEqual([]);
  for (const rule of ['a segment is finished early', 'a log is trimmed to its live data', 'a trimmed log is replayed'])
    expect(facts).toHaveProperty([rule]);
});

test.each(Object.entries(storeBugs))('Porcupine notices if %s', async (_, plant) => {
  onTestFinished(plant());
  let isCaught = false;
  // The even seeds cut off one primary after the other. The odd ones also kill processes, after which calls are repeated.
  for (let seed = 2; seed <= 100 && !isCaught; seed += 4)
    isCaught = (await isIllegal(seed)) || (await isIllegal(seed + 1));
  expect(isCaught).toBe(true);
});

test('Porcupine notices if a forked replica counts toward quorums', async () => {
  onTestFinished(admitForks());
  let isCaught = false;
  // These seeds lose a majority, and then the primary.
  for (let seed = 7; seed <= 100 && !isCaught; seed += 8) isCaught = await isIllegal(seed);
  expect(isCaught).toBe(true);
});

test.each([
  ['calls overtake an update', releaseAtOnce, /^order:/m],
  ['any key is evicted', evictAnything, /^lost:/m],
])('the trial notices if %s', async (_, plant, violation) => {
  onTestFinished(plant());
  expect((await runStoreTrial({ seed: 3 })).violations.join('\n')).toMatch(violation);
});

test('a small bound shows that the rule of format 4 leaves no room for a schedule', async () => {
  const node = { storeBytesMax: 100_000, policies: { partitions: 1 } };
  const cluster = new Cluster({ seed: 1, node }, { formats: formatsUpTo(4) });
  await cluster.run(10_000, () => cluster.nodes.every(({ isReady }) => isReady));
  await expect(cluster.settle(cluster.nodes[0].within(scheduleInFullStore))).rejects.toThrow('keeps a schedule');
});

async function isIllegal(seed: number): Promise<boolean> {
  return (await runStoreTrial({ seed })).violations.some((text) => /^history: \S+ Illegal/.test(text));
}

import { expect, onTestFinished, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { runLogTrial, type Schedule } from './log-trial.js';
import { plantedBugs } from './planted-bugs.js';

async function violationsOf(seed: number, schedule: Schedule): Promise<readonly string[]> {
  return (await runLogTrial(seed, { schedule })).violations;
}

test.for(seeds(1, 2, 3, 4, 5, 6, 7, 8, 100, 101))(
  'readers, standbys and the consumer agree with the acknowledgements under overlapping faults: seed %i',
  async (seed) => expect(await violationsOf(seed, 'overlapping')).toEqual([]),
);

test.for(seeds(1, 2, 3, 4, 5, 6))('the log stays available through one fault at a time: seed %i', async (seed) =>
  expect(await violationsOf(seed, 'single')).toEqual([]),
);

test.for(seeds(1, 2, 3, 4))('all readers agree when disks go back in time: seed %i', async (seed) =>
  expect(await violationsOf(seed, 'older-disks')).toEqual([]),
);

test.for(seeds(1, 2, 3, 4))('each reader catches up, or the log names what stops it: seed %i', async (seed) =>
  expect(await violationsOf(seed, 'readers')).toEqual([]),
);

test.for(seeds(1, 2, 3, 4))('appends and readers keep up on slow links: seed %i', async (seed) =>
  expect(await violationsOf(seed, 'slow-links')).toEqual([]),
);

test.for(seeds(1, 2, 4, 7, 11, 14))('a majority serves while one replica half fails: seed %i', async (seed) =>
  expect(await violationsOf(seed, 'lasting')).toEqual([]),
);

test('a seed replays', async () => {
  expect(await runLogTrial(4)).toEqual(await runLogTrial(4));
});

/** Where the search for a rare bug begins. Any change of timing may outdate a seed, and the search then takes longer. */
const firstSeeds: Readonly<Record<string, number>> = {
  'continues-epoch': 19,
  'denies-sent-entries': 19,
  'trims-past-cursors': 14,
  'promotes-eagerly': 4,
  'rescues-rejected': 6,
  'follower-commits': 6,
};

test.for(Object.keys(plantedBugs))('the trial finds the planted bug %s', async (bug) => {
  onTestFinished(plantedBugs[bug]!());
  const schedule = bug === 'promotes-eagerly' ? 'single' : 'overlapping';
  const firstSeed = firstSeeds[bug] ?? 1;
  let violations: readonly string[] = [];

  for (let seed = firstSeed; seed < 100 && violations.length === 0; seed++)
    violations = await violationsOf(seed, schedule);

  expect(violations).not.toEqual([]);
});

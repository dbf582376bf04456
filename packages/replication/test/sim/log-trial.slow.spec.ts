import { expect, onTestFinished, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { runLogTrial, scheduleOlderDisks } from './log-trial.js';
import { plantedBugs } from './planted-bugs.js';

test.for(seeds(1, 2, 3, 4, 5, 7, 8, 9, 12, 27, 31, 100))(
  'all readers agree through faults and promotions: seed %i',
  async (seed) => {
    expect((await runLogTrial(seed)).violations).toEqual([]);
  },
);

test.for(seeds(1, 2, 3, 4, 5))('all readers agree when disks go back in time: seed %i', async (seed) => {
  expect((await runLogTrial(seed, scheduleOlderDisks)).violations).toEqual([]);
});

test('a seed replays', async () => {
  expect(await runLogTrial(4)).toEqual(await runLogTrial(4));
});

test.for([
  ['reads-uncommitted', 3],
  ['reads-diverged', 2],
  ['promotes-behind', 8],
  ['minority-elects', 12],
  ['empty-disk-votes', 27],
  ['no-fence', 31],
  ['continues-epoch', 3],
  ['follower-commits', 3],
  ['denies-sent-entries', 3],
] as const)('the trial finds the planted bug %s', async ([bug, from]) => {
  onTestFinished(plantedBugs[bug]!());
  let violations: readonly string[] = [];

  for (let seed = from; seed < 100 && violations.length === 0; seed++) ({ violations } = await runLogTrial(seed));

  expect(violations).not.toEqual([]);
});

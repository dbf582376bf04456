import { expect, test } from 'vitest';
import { missedEpochsMax } from '../../core/recovery-plan.js';
import { dropsCommitted } from './fork-repair.js';

const id = (epoch, number) => ({ epoch, number });

test.each([
  ['continues it', id(4, 8), id(3, 7), 4, false],
  ['follows a gap', id(4, 20), id(4, 19), 4, false],
  ['ranks below it', id(2, 9), id(2, 5), 4, false],
  ['passes it by', id(4, 7), id(3, 6), 4, true],
  ['begins anew after a restart', id(204, 1), id(0, 0), 204, true],
  ['begins anew in a recovery', id(3 + missedEpochsMax, 1), id(0, 0), 3, false],
  ['has passed it by before a recovery', id(4, 7), id(3, 6), 4 + missedEpochsMax, false],
])('a replica judges a batch by its last committed one: it %s', (_, batch, parent, epoch, isRefused) => {
  expect(dropsCommitted({ ...batch, parent, committed: parent }, id(3, 7), epoch)).toBe(isRefused);
});

import { expect, test } from 'vitest';
import { isMinority } from './minority.js';

test.each([
  [1, 1, {}, [false, false]],
  [1, 2, {}, [true, true]],
  [1, 3, {}, [true, true]],
  [2, 3, {}, [false, false]],
  [2, 5, { removed: [] }, [true, true]],
  [3, 5, {}, [false, false]],
  [3, 6, {}, [false, true]],
  [1, 3, { wasRecovered: true }, [false, true]],
  [1, 3, { removed: ['b'] }, [false, true]],
  [1, 3, { forgotten: ['b'] }, [false, true]],
])(
  'whether %i of %i peers with %j are a minority, alone and beside another cluster',
  (length, peers, past, expected) => {
    const standing = { map: { roster: { length }, ...past }, expect: peers, ...past };
    expect([false, true].map((meetsOtherCluster) => isMinority({ ...standing, meetsOtherCluster }))).toEqual(expected);
  },
);

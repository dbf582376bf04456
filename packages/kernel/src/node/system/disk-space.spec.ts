import { expect, test } from 'vitest';
import { diskSpaceOf } from './disk-space.js';

test('blocks count in the fragment size where it is reported, and in the block size otherwise', () => {
  const counts = { bavail: 10, blocks: 100, bsize: 1_048_576 };
  expect(diskSpaceOf({ ...counts, frsize: 4_096 })).toEqual({ freeBytes: 40_960, sizeBytes: 409_600 });
  expect(diskSpaceOf(counts)).toEqual({ freeBytes: 10_485_760, sizeBytes: 104_857_600 });
  expect(diskSpaceOf({ ...counts, frsize: 0 })).toEqual(diskSpaceOf(counts));
});

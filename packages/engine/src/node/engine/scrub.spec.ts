import { ManualClock, type SpaceId } from '@engram/kernel';
import type { VerifiedUntil } from '@engram/memory';
import { expect, test } from 'vitest';
import { Scrub } from './scrub.js';

test.each([
  ['a', 'bca'],
  ['b', 'cab'],
  ['c', 'abc'],
])('a scrub that begins behind space %s reads all spaces, and then the keys', async (last, order) => {
  const clock = new ManualClock();
  let read = '';
  const verify = (after: VerifiedUntil | undefined) => {
    const space = ['a', 'b', 'c'].find((name) => name > (after?.space ?? '')) as SpaceId | undefined;
    read += space ?? '';
    return space && { space };
  };
  const scrub = new Scrub(
    { verify, verifyKeys: async () => void (read += '!') },
    clock,
    undefined,
    () => last as SpaceId,
  );
  clock.advance(3_600_000);
  for (let step = 0; step < 10; step++) {
    clock.advance(125);
    await new Promise(setImmediate);
  }
  scrub.stop();
  expect(read).toMatch(new RegExp(`^${order}.?!$`));
});

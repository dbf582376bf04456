import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { libraryVersion } from './member-metadata.js';
import { OlderNodes } from './older-nodes.js';

/** Each question gets the next of the answers. Without one, the member does not respond. */
function asking(...answers: (boolean | undefined)[]) {
  const clock = new ManualClock();
  const counts = { questions: 0, changes: 0 };
  const older = new OlderNodes({
    isOlderMember: async () => answers[counts.questions++] ?? Promise.reject(new Error('silent')),
    clock,
    onChanged: () => counts.changes++,
  });
  async function releaseOf(version: string, more = {}) {
    const member = { name: 'a', state: 'alive', generation: 1, metadata: { version, newestFormat: 5 }, ...more };
    older.releaseOf(member);
    await new Promise(setImmediate);
    return older.releaseOf(member);
  }
  return { older, clock, counts, releaseOf };
}

test.each(['3', '3+clients'])('each process with the version %s is asked once', async (version) => {
  const { counts, releaseOf } = asking(true, false);
  expect([await releaseOf(version), await releaseOf(version, { state: 'dead' })]).toEqual(['0.5.0', '0.5.0']);
  expect(await releaseOf(version, { generation: 2 })).toBeUndefined();
  expect(counts).toEqual({ questions: 2, changes: 1 });
});

test('no member is asked whose version tells its release, nor a dead one', async () => {
  const { counts, releaseOf } = asking();
  expect([await releaseOf('0.5.0'), await releaseOf('0.6.0')]).toEqual(['0.5.0', undefined]);
  expect([await releaseOf(libraryVersion), await releaseOf('3', { state: 'dead' })]).toEqual([undefined, undefined]);
  expect(counts.questions).toBe(0);
});

test('a member that does not respond is not refused, and is asked again after a second', async () => {
  const { clock, counts, releaseOf } = asking(undefined, true);
  expect(await releaseOf('3')).toBeUndefined();
  clock.advance(1_000);
  expect(counts).toEqual({ questions: 1, changes: 1 });
  expect(await releaseOf('3')).toBe('0.5.0');
});

test('the answer of a member is dropped with the member', async () => {
  const { older, releaseOf } = asking(true, false);
  await releaseOf('3');
  older.keepOnly(new Map([['a', {}]]));
  expect(await releaseOf('3')).toBe('0.5.0');
  older.keepOnly(new Map());
  expect(await releaseOf('3')).toBeUndefined();
});

import { ManualClock, parseSpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { DigestRecounts } from './digest-recounts.js';
import { RecordDigests } from './record-digests.js';

const space = parseSpaceId('notes');

test('a recount reads a page in each turn, waits while there is damage, and then begins again', () => {
  const records = [...'abcde'].map((id, at) => ({ space, id, fingerprint: 10 ** at }));
  const [digests, due, cursors] = [new RecordDigests(() => 0), [], []];
  let isDamaged = false;
  const recounts = new DigestRecounts({
    digests,
    clock: Object.assign(new ManualClock(), { soon: (run) => due.push(run) }),
    fingerprints(_, after, limit) {
      cursors.push(after);
      return records.filter(({ id }) => `${space} ${id}` > after).slice(0, limit);
    },
    sizeOf: () => ({ memories: 5, bytes: 5 * 2 ** 20 }),
    hasDamage: () => isDamaged,
    isClosed: () => false,
  });
  recounts.restart(space);
  expect(recounts.isOwed(space)).toBe(false);
  recounts.owe(space);
  for (let twice = 0; twice < 2; twice++) recounts.advance();
  isDamaged = true;
  recounts.restart(space);
  due.shift()();
  expect([cursors.splice(0), due]).toEqual([[''], []]);

  isDamaged = false;
  recounts.advance();
  for (let turn = 0; turn < 2; turn++) due.shift()();
  expect([cursors, digests.of(0), recounts.isOwed(space)]).toEqual([['', 'notes b', 'notes d'], 11_111, false]);
});

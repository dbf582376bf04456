import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { UnreadTexts } from '../../core/backlog/unread-texts.js';
import { GuardedTable } from '../../core/table/guarded-table.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import { IndexingPace } from './indexing-pace.js';

function begin(count) {
  const clock = new ManualClock();
  const unread = new UnreadTexts();
  unread.pace = new IndexingPace(clock);
  const read = [];
  const spaces = Array.from({ length: count }, (_, at) => ({ readTexts: () => read.push(at) }));
  return { clock, unread, read, spaces };
}

test('spaces that get texts at the same time index them a few at a time, the longest waiting first', () => {
  const { clock, unread, read, spaces } = begin(80);
  for (const space of [...spaces, ...spaces]) unread.begun(space);
  expect(read).toEqual([]);
  clock.advance(50);
  expect(read).toEqual([0, 1]);
  clock.advance(10_000);
  expect(read).toEqual(spaces.map((_, at) => at));
});

test('under steady writes, each space has its turn about every two seconds', () => {
  const { clock, unread, read, spaces } = begin(400);
  for (let step = 0; step < 80; step++) {
    for (const space of spaces) unread.begun(space);
    clock.advance(50);
  }
  expect(read).toEqual([...spaces.keys(), ...spaces.keys()]);
});

test('it begins again after a rest, and ends when it is closed', () => {
  const { clock, unread, read, spaces } = begin(2);
  for (const space of spaces) {
    unread.begun(space);
    clock.advance(1_000);
  }
  unread.begun(spaces[0]);
  unread.pace.close();
  clock.advance(1_000);
  expect(read).toEqual([0, 1]);
});

test('once the writes have stopped, all spaces index their texts without long pauses', () => {
  const { clock, unread, read, spaces } = begin(48);
  for (const space of spaces) unread.begun(space);
  clock.advance(150);
  expect(read).toHaveLength(48);
});

test('a space that has read its texts by itself takes no turn', () => {
  const { clock, unread, read, spaces } = begin(2);
  for (const space of spaces) unread.begun(space);
  unread.done(spaces[0]);
  clock.advance(1_000);
  expect(read).toEqual([1]);
});

test('a text that has waited for a long reader is indexed without a recall', () => {
  const { clock, unread } = begin(0);
  const [table, reader] = [new GuardedTable(new MemoryTable(unread)), { revoke: expect.unreachable }];
  table.enter(reader);
  table.add(memoryWith('m', 'lighthouse'));
  clock.advance(10_000);
  table.leave(reader);
  expect(table.asApplied.vocabulary.size).toBe(0);
  clock.advance(1_000);
  expect(table.asApplied.vocabulary.size).toBe(1);
});

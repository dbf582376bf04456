import { expect, test } from 'vitest';
import { underLease } from '../../core/store/commands.js';
import { stepsMax } from '../../core/store/sequences.js';
import { dropEnded, takeGroup } from './key-queue.js';
import { requestOf } from './store-caller.js';

const call = (verb, value) => ({ request: requestOf(verb, 'key', value) });
const [get, leased, set, hold] = [call('get'), call('get', underLease), call('set'), () => {}];
const sized = (kib) => call('set', 'x'.repeat(kib * 1024));

test.each([
  ['reads, up to a write', [get, leased, get, set], 3],
  ['reads under the lease, up to a stricter one', [leased, leased, get], 2],
  ['a write and all that follows', [set, get, set], 3],
  ['the calls before an update', [set, hold, set], 1],
  ['a bounded number of steps', Array(stepsMax + 1).fill(set), stepsMax],
  ['a bounded size', [sized(200), sized(200), sized(200)], 2],
  ['one write of any size', [sized(600), set], 1],
])('one command takes %s', (_, queue, count) => {
  expect(takeGroup(queue)).toHaveLength(count);
});

test('calls that have ended leave their queue', () => {
  const queue = [get, { ...set, isOver: true }, hold];
  dropEnded(queue);
  expect(queue).toEqual([get, hold]);
});

import { parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { FakePlacement, mapOf } from '../../../test/fake-placement.js';
import { withProvisionalWrites } from './provisional-duties.js';

const placement = new FakePlacement();
placement.known = mapOf('the-cluster', [parseNodeId('one')]);

test.each([
  { status: 'drained', member: 'alive', waiting: 0, available: true, becomes: 'drained' },
  { status: 'drained', member: 'alive', waiting: 5, available: true, becomes: 'draining' },
  { status: 'done', member: 'alive', waiting: 5, available: true, becomes: 'draining' },
  { status: 'drained', member: 'dead', waiting: undefined, available: true, becomes: 'draining' },
  { status: 'drained', member: 'dead', waiting: undefined, available: false, becomes: 'drained' },
  { status: 'drained', member: 'left', waiting: undefined, available: true, becomes: 'drained' },
  { status: 'done', member: 'dead', waiting: undefined, available: true, becomes: 'done' },
] as const)('a node is not finished while it may have provisional writes: %j', async (given) => {
  const cluster = { waitingOn: async () => given.waiting, hasAvailableSpaces: () => given.available };
  const context = { engine: { withoutPrimary: { cluster } }, membership: { stateOf: () => given.member }, placement };
  const duties = { node: 'two', status: given.status, blocked_by: [] };
  expect(await withProvisionalWrites(context as never, duties as never)).toMatchObject({
    status: given.becomes,
    blocked_by: given.becomes === 'draining' ? [expect.stringContaining('provisional writes')] : [],
  });
});

import { parseNodeId } from '@engram/kernel';
import type { MapChange } from '@engram/placement';
import { expect, test } from 'vitest';
import { summarizeMapChanges } from './map-change-summary.js';

const [a, b] = [parseNodeId('a'), parseNodeId('b')];

test('changes of one kind are reported together, with their number', () => {
  const changes: MapChange[] = [1, 2, 3].map((partition) => ({
    kind: 'primary-changed',
    partition,
    epoch: 2,
    from: a,
    to: b,
    provisional: false,
  }));
  expect(summarizeMapChanges(changes)).toBe('b took over 3 partitions from a');
  expect(summarizeMapChanges(changes.slice(0, 1))).toBe('b took over 1 partition from a');
});

test('changes of nodes come first', () => {
  const node = { id: b, storageId: 's', addresses: {}, zone: '', rack: '', capacity: 1, state: 'active' as const };
  expect(
    summarizeMapChanges([
      { kind: 'move-started', partition: 1, from: a, to: b },
      { kind: 'node-joined', node },
      {
        kind: 'voters-changed',
        before: [],
        voters: [
          { id: a, storageId: 's' },
          { id: b, storageId: 't' },
        ],
      },
      { kind: 'node-changed', before: node, node: { ...node, state: 'draining' } },
      { kind: 'replicas-changed', partition: 1, epoch: 3, added: [b], removed: [a] },
    ]),
  ).toBe(
    'b is in the roster; voters are a, b; b is draining; b is a learner for 1 partition; b holds a replica of 1 partition more; a holds a replica of 1 partition fewer',
  );
});

test('no changes give an empty summary', () => {
  expect(summarizeMapChanges([])).toBe('');
});

test.each([
  [{ kind: 'node-removed', node: { id: a } }, 'a left the roster'],
  [{ kind: 'node-changed', before: { state: 'active' }, node: { id: a, state: 'active' } }, 'a has other addresses'],
  [
    {
      kind: 'node-changed',
      before: { state: 'decommissioning', addresses: { decommission: 'unconfirmed' } },
      node: { id: a, state: 'decommissioning', addresses: {} },
    },
    'a confirms its decommission',
  ],
  [
    { kind: 'policies-changed', policies: { followersWanted: 2, ack: 'all', partitionPolicy: 'majority' } },
    'policies are factor 2, ack all, partition majority',
  ],
  [{ kind: 'moves-paused' }, 'moves are paused'],
  [{ kind: 'moves-resumed' }, 'moves are resumed'],
  [{ kind: 'format-raised', format: { number: 5 } }, 'the upgrade to format 5 is finalized'],
  [{ kind: 'primary-changed', from: a, to: b, provisional: true }, 'b took over 1 partition from a, provisionally'],
  [{ kind: 'move-ended', to: b, done: false }, 'b is no longer a learner for 1 partition'],
  [{ kind: 'move-ended', to: b, done: true }, ''],
])('%j reads "%s"', (change, summary) => {
  expect(summarizeMapChanges([change])).toBe(summary);
});

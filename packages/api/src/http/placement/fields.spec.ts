import { expect, test } from 'vitest';
import { mapOf } from '../../../test/fake-placement.js';
import { unplaced } from '@engram/cluster/internal/node';
import { partitionFields, placedSpaceFields, replicationFields } from './fields.js';

const table = [
  { epoch: 4, primary: 'a', followers: ['b'] },
  { epoch: 5, primary: 'b', followers: [], provisional: true, moving: { from: 'b', to: 'a' } },
];
const map = { ...mapOf('blue', ['a', 'b']), version: 9, partitions: 2, table, policies: { followersWanted: 1 } };
const view = { ...unplaced, map: () => map, partitionOf: () => 0, steward: () => 'b' };

test('spaces and partitions are shown with their replicas and moves', () => {
  expect(placedSpaceFields(view, 'b', { space: 'work', memories: 7 })).toEqual({
    space_id: 'work',
    memories: 7,
    partition: 0,
    epoch: 4,
    primary_node: 'a',
    replica_nodes: ['b'],
  });
  expect(table.map(partitionFields)).toEqual([
    { id: 0, epoch: 4, primary: 'a', replicas: ['b'], provisional: false, rebalancing: false },
    {
      id: 1,
      epoch: 5,
      primary: 'b',
      replicas: [],
      provisional: true,
      rebalancing: true,
      source_node: 'b',
      target_node: 'a',
    },
  ]);
});

test('the status of replication counts roles and lag, and waits for a map', () => {
  const replication = () => ({
    partitions: ['primary', 'replica', 'replica'].map((role) => ({ role, entriesSetAside: 2 })),
    peers: [{ peer: 'b', connected: true, entries: 3, seconds: 0.5 }],
    unshippedEntries: 8,
  });
  expect(replicationFields({ ...view, replication }, false)).toEqual({
    state: 'replicating',
    epoch: 9,
    voters: ['a'],
    steward: 'b',
    factor: 1,
    copies: 2,
    partitions: 2,
    leading: 1,
    following: 2,
    under_replicated: [1],
    unshipped_entries: 8,
    entries_set_aside: 6,
    replicas: [{ replica_node: 'b', connected: true, lag_entries: 3, lag_seconds: 0.5 }],
  });
  expect(replicationFields(unplaced, false).state).toBe('waiting');
});

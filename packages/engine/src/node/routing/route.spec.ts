import { parseNodeId, type NodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { chooseRoute, type Route, type RouteInput } from './route.js';

const [n1, n2, n3, n4] = ['n1', 'n2', 'n3', 'n4'].map(parseNodeId) as [NodeId, NodeId, NodeId, NodeId];
const map = {
  roster: [n1, n2, n3].map((id) => ({
    id,
    storageId: id,
    addresses: {},
    zone: '',
    rack: '',
    capacity: 1,
    state: 'active' as const,
  })),
  table: [
    { epoch: 1, primary: n1, followers: [n2] },
    { epoch: 1, primary: n2, followers: [n3, n1] },
    { epoch: 1, primary: n2, followers: [n3] },
    // A map with a node outside its roster is refused when it is created, but the router must not depend on that.
    { epoch: 1, primary: n4, followers: [] },
  ],
};
/** This node is primary of partition 0, has a replica of 1, and none of 2. The primary of 3 is not in the roster. */
const ask = (partition: number, more: Partial<RouteInput> = {}): Route =>
  chooseRoute({
    map,
    self: n1,
    partition,
    operation: 'read',
    consistency: 'primary',
    leads: partition === 0,
    hasReplica: partition < 2,
    isAlive: () => true,
    ...more,
  });

const without = (...gone: readonly NodeId[]) => ({ isAlive: (node: NodeId) => !gone.includes(node) });
const write = { operation: 'write' } as const;
const any = { consistency: 'any' } as const;
const lags = { lags: true } as const;
const gone = { staleReason: 'the primary n2 cannot be reached' };

test.each<[string, Route, Route]>([
  ['a write is executed here if this node is the primary', ask(0, write), { kind: 'local' }],
  [
    'also without a lease: the commit log reports why it is refused',
    ask(0, { ...write, leads: false }),
    { kind: 'local' },
  ],
  ['a write goes to the primary, even if this node has a replica', ask(1, write), { kind: 'remote', node: n2 }],
  [
    'and to no other node if the primary is down',
    ask(1, { ...write, ...without(n2) }),
    { kind: 'unavailable', reason: expect.stringContaining('n2') as string, retryAfterMs: 500 },
  ],
  [
    'a write goes to the primary even if any replica may answer',
    ask(1, { ...write, ...any }),
    { kind: 'remote', node: n2 },
  ],
  ['a read is answered here if this node is the primary', ask(0), { kind: 'local' }],
  [
    'without a lease the answer may be stale',
    ask(0, { leads: false }),
    { kind: 'local', staleReason: 'n1 is cut off from a majority of the cluster' },
  ],
  [
    'with a majority, another node may just have been primary',
    ask(0, { leads: false, hasQuorum: true }),
    { kind: 'local', staleReason: 'n1 may not act as its primary at the moment' },
  ],
  ['which is not reported if any replica may answer', ask(0, { leads: false, ...any }), { kind: 'local' }],
  ['a read goes to the primary if that is another node', ask(1), { kind: 'remote', node: n2 }],
  ['or is answered by the local replica if any may answer', ask(1, any), { kind: 'local' }],
  ['or if the primary is down, and then it may be stale', ask(1, without(n2)), { kind: 'local', ...gone }],
  [
    'a local replica that lacks writes of the client leaves the read to the primary',
    ask(1, { ...any, ...lags }),
    { kind: 'remote', node: n2 },
  ],
  [
    'and to another replica if the primary is down',
    ask(1, { ...any, ...lags, ...without(n2) }),
    { kind: 'remote', node: n3 },
  ],
  [
    'which is reported, unless any replica may answer',
    ask(1, { ...lags, ...without(n2) }),
    { kind: 'remote', node: n3, ...gone },
  ],
  [
    'and answers after catching up if no other node is alive',
    ask(1, { ...any, ...lags, ...without(n2, n3) }),
    { kind: 'local' },
  ],
  ['a primary that lags must answer itself', ask(0, { ...any, ...lags }), { kind: 'local' }],
  ['a write does not depend on earlier writes', ask(0, { ...write, ...lags }), { kind: 'local' }],
  ['without a local replica the primary is asked even if any may answer', ask(2, any), { kind: 'remote', node: n2 }],
  ['and another replica if the primary is down', ask(2, { ...any, ...without(n2) }), { kind: 'remote', node: n3 }],
  ['which may be stale, unless any replica may answer', ask(2, without(n2)), { kind: 'remote', node: n3, ...gone }],
  [
    'a read is refused if no replica can be reached',
    ask(2, without(n2, n3)),
    { kind: 'unavailable', reason: 'no replica of it can be reached', retryAfterMs: 500 },
  ],
  [
    'a node outside the roster is not asked, alive or not',
    ask(3, write),
    { kind: 'unavailable', reason: expect.stringContaining('n4') as string, retryAfterMs: 500 },
  ],
  [
    'a partition that is not in the map is unavailable',
    ask(4),
    { kind: 'unavailable', reason: 'the cluster map has no partition 4', retryAfterMs: 500 },
  ],
  [
    'a node that belongs to no cluster yet reads its own data, which may be stale',
    ask(1, { map: undefined }),
    { kind: 'local', staleReason: 'this node belongs to no cluster yet' },
  ],
  ['and refuses writes itself, with the reason', ask(1, { map: undefined, ...write }), { kind: 'local' }],
  [
    'a node that does not know the map of its cluster yet accepts no writes',
    ask(1, { map: undefined, joined: true, operation: 'write' }),
    { kind: 'unavailable', reason: 'this node does not know the map of its cluster yet', retryAfterMs: 500 },
  ],
  [
    'a node that does not know the map of its cluster yet reads its own data, which may be stale',
    ask(1, { map: undefined, joined: true }),
    { kind: 'local', staleReason: 'this node does not know the map of its cluster yet' },
  ],
])('%s', (_title, route, expected) => {
  expect(route).toEqual(expected);
});

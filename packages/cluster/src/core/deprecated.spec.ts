import { crc32 } from 'node:zlib';
import { Driver, hlcOf, ManualClock, parseClusterId, Random } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { cardOf, mapOf, node, placed } from '../../test/maps.js';
import { ClusterNode as ClusterNodeOfMain } from '../index.js';
import {
  ClusterNode,
  entryOf,
  FormationCore,
  nextMoves,
  stewardOf,
  storagesOf,
  unseenMs,
  votersWanted,
  type ClusterEvent,
} from './index.js';

/** One node with a driver that knows only the old kinds of events and effects. */
function singleNode() {
  const clock = new ManualClock();
  const core = new ClusterNode(
    Random.fromSeed(1),
    crc32,
    {
      now: clock.now(),
      card: cardOf('a'),
      acceptor: undefined,
      fresh: true,
      replication: { records: [], entries: [], nextLsn: 1 as never },
    },
    {
      founding: { partitions: 1, factor: 0, ack: 'local', partition: 'majority', strategy: 'random', expect: 2 },
      calmMs: 100,
      foundingWaitMs: 300,
    },
  );
  const effects: ReturnType<ClusterNode['handle']>[number][] = [];
  const disk = { failsVotes: false, nextLsn: 1 };
  const replicate = (event: object) => driver.dispatch({ kind: 'replication', event } as ClusterEvent);
  const driver: Driver<ClusterEvent, (typeof effects)[number]> = new Driver(core, clock, (effect) => {
    effects.push(effect);
    if (effect.kind === 'persist-acceptor')
      driver.dispatch(
        disk.failsVotes ? { kind: 'acceptor-persist-failed', reason: 'EIO' } : { kind: 'acceptor-persisted' },
      );
    if (effect.kind !== 'replication') return;
    if (effect.effect.kind === 'persist') replicate({ kind: 'persisted', id: effect.effect.id });
    if (effect.effect.kind === 'append-log') {
      replicate({ kind: 'appended', id: effect.effect.id, first: disk.nextLsn });
      disk.nextLsn += effect.effect.entries.length;
    }
  });
  driver.dispatch({ kind: 'joined', clusterId: parseClusterId('c'), founded: true });
  driver.dispatch({ kind: 'members', nodes: [] });
  clock.advance(3_000);
  return { core, clock, driver, effects, disk, replicate };
}

describe('ClusterNode', () => {
  test('founds a cluster after foundingWaitMs, acknowledges a write and keeps leading', () => {
    const { core, clock, effects, replicate } = singleNode();
    const entries = [{ hlc: hlcOf(1, 0), payload: Uint8Array.of(1) }];
    replicate({ kind: 'append', request: 1, partition: 0, entries, level: 'local' });
    clock.advance(30_000);
    const kinds = effects.flatMap((effect) => (effect.kind === 'replication' ? effect.effect.kind : []));
    expect(kinds).toEqual(expect.arrayContaining(['leading', 'acknowledged']));
    expect([core.steward, core.leads(0, clock.now()), core.held().outbid]).toEqual(['a', true, 0]);
    expect(core).toBeInstanceOf(ClusterNodeOfMain);
  });

  test('answers verbs, publishes a new card and leaves', () => {
    const { core, clock, driver, effects } = singleNode();
    const policies = { factor: 1, partition: 'available' } as const;
    driver.dispatch({ kind: 'verb-asked', request: 7, verb: { kind: 'set-policies', policies } });
    driver.dispatch({ kind: 'card-changed', card: { ...cardOf('a'), addresses: { swim: 'b:1' } } });
    clock.advance(2_000);
    expect(effects).toContainEqual({ kind: 'verb-answered', request: 7, answer: { kind: 'done', changed: true } });
    expect(core.map?.policies).toMatchObject({ followersWanted: 1, factor: 1, partition: 'available' });
    expect(core.map?.table[0]).toHaveProperty('replicas', []);
    expect(core.map?.roster[0]?.addresses).toEqual({ swim: 'b:1' });

    driver.dispatch({ kind: 'leaving' });
    clock.advance(3_000);
    expect(effects).toContainEqual({ kind: 'ready-to-leave' });
  });

  test('gives notice of a vote that could not be stored', () => {
    const { clock, driver, effects, disk } = singleNode();
    disk.failsVotes = true;
    driver.dispatch({ kind: 'verb-asked', request: 1, verb: { kind: 'pause-moves' } });
    clock.advance(1_000);
    expect(effects).toContainEqual(expect.objectContaining({ kind: 'notice', details: { reason: 'EIO' } }));
  });
});

test('a node that holdsMemories does not form a cluster by itself', () => {
  const core = new FormationCore(Random.fromSeed(1), { self: node('a'), record: {}, expect: 1, holdsMemories: true });
  expect(core.status().reason).toContain('holds memories');
});

test('a number limits the moves', () => {
  const map = mapOf(
    ['a', 'b', 'c'],
    Array.from({ length: 4 }, () => placed('a', ['b'])),
  );
  const { content } = nextMoves(map, () => true, 'random', 2);
  expect(content?.table.filter(({ moving }) => moving)).toHaveLength(2);
});

test('moves are planned for a map with the old field names, and have them too', () => {
  const policies = { factor: 2, ack: 'quorum', partition: 'majority' };
  const map = {
    ...mapOf(['a', 'b', 'c'], []),
    partitions: 1,
    policies,
    table: [{ epoch: 1, primary: 'a', replicas: ['b'] }],
  };
  expect(nextMoves(map as never, () => true, 'random', 2).content).toMatchObject({
    policies,
    table: [{ replicas: ['b'], moving: { to: 'c' } }],
  });
});

test('the renamed functions and constants keep their values', () => {
  const map = mapOf(['a', 'b', 'c'], [placed('a', ['b'], { moving: { from: undefined, to: node('c') } })]);
  expect(entryOf(map, 0, storagesOf(map))).toEqual({
    partition: 0,
    epoch: 1,
    primary: 'a',
    copies: [
      { node: 'a', storage: 'a-disk' },
      { node: 'b', storage: 'b-disk' },
    ],
    learners: [{ node: 'c', storage: 'c-disk' }],
  });
  expect([stewardOf(map, (id) => id !== 'a'), votersWanted(4), unseenMs]).toEqual(['b', 3, 5_000]);
});

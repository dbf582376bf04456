// Compiled with --strict against the installed packages, and then run.
import assert from 'node:assert/strict';
import { Counter, Evidence, ObservedMap, ObservedSet, Register } from '@engram/conflict';
import { converges, histories, mergeLaws } from '@engram/conflict/testing';
import { openSharedMap } from '@engram/gossip';
import { initialTable, planPlacement, rosterNode, type NodeId } from '@engram/placement';
import * as fc from 'fast-check';

mergeLaws(Math.max, fc.integer());
assert.throws(() => mergeLaws((a, b) => a + b, fc.nat(), { seed: 7 }), /idempotent[^]*\b2\b[^]*seed: 7/);

type Tags = ObservedSet<string>;
function checkTags(merge: (a: Tags, b: Tags) => Tags): void {
  const empty = ObservedSet.empty<string>();
  mergeLaws(
    merge,
    histories({ empty, merge, operations: fc.string(), apply: (set, tag, actor) => set.add(actor, tag) }),
    { runs: 100 },
  );
}
checkTags((a, b) => a.merge(b));
assert.throws(() => checkTags((a) => a), /replica-0[^]*Repeat with/);

const checkReplicas = (merge: (a: number, b: number) => number): Promise<void> =>
  converges({
    create: async () => ({ highest: 0 }),
    read: async ({ highest }) => highest,
    operations: (highest) => fc.record({ bid: fc.integer({ min: highest + 1, max: highest + 9 }) }),
    apply: (replica, { bid }) => (replica.highest = bid),
    sendChange: (_replica, bid) => Float64Array.of(bid),
    receive: (replica, bytes) => (replica.highest = merge(replica.highest, bytes[0])),
    expect: (highest, all) => all.every(({ bid }) => bid <= highest),
  });
await checkReplicas(Math.max);
await assert.rejects(
  checkReplicas((a) => a),
  /Replicas diverge.*\n.*\n.*{ bid: 1 }.*\n.*\nRepeat with/,
);

export async function onlyCompiled(): Promise<void> {
  // @ts-expect-error The merge takes numbers.
  mergeLaws(Math.max, fc.string());

  const cart = ObservedMap.empty<Counter>().update('ann', 'tea', Counter, (teas) => teas.increment('ann'));
  cart.merge(cart).remove('ann', 'milk').value.tea satisfies number;
  cart satisfies ObservedMap;
  // @ts-expect-error The values are counters.
  cart.update('ann', 'note', Register, (note) => note);
  ObservedMap.empty<ObservedMap<Tags>>().value.ann.tea satisfies readonly string[];
  // @ts-expect-error The items are strings.
  ObservedMap.empty<Tags>().update('ann', 'tea', ObservedSet, (set) => set.add('ann', 1));
  ObservedMap.empty<Tags>().update('ann', 'tea', ObservedSet, (set) => set.add('ann', 'green'));
  ObservedMap.empty().update('ann', 'tea', ObservedSet, (set) => set.add('ann', 1));
  ObservedMap.empty().update('ann', 'cart', ObservedMap, (map) => map.update('ann', 'tea', Counter, (teas) => teas));
  (await openSharedMap(ObservedMap<Counter>)).get('a')!.value.tea satisfies number;
  (await openSharedMap(ObservedMap)).get('a')!.get('tea', Counter)!.value satisfies number;

  const tags = await openSharedMap(ObservedSet<string>);
  tags.get('a')!.value satisfies readonly string[];
  // @ts-expect-error The items are strings.
  tags.get('a')!.add('ann', 1);
  (await openSharedMap(Register<number>)).get('a')! satisfies Register<number>;
  (await openSharedMap(Evidence<number>)).get('a')! satisfies Evidence<number>;
  (await openSharedMap<Tags>(ObservedSet)).get('a')! satisfies Tags;
  (await openSharedMap(ObservedSet)).get('a')!.add('ann', 1);
  (await openSharedMap(Counter)).get('a')!.value satisfies number;
  (await openSharedMap<number>((a, b) => a + b)).get('a')! satisfies number;
  class Counters {
    static empty = Counter.empty;
    static from = Counter.from;
  }
  (await openSharedMap(Counters)).get('a')!.value satisfies number;
  (await openSharedMap({ ...Counters })).get('a')!.value satisfies number;

  const [roster, policies] = [[rosterNode('db1'), rosterNode('db2')], { followersWanted: 1 }];
  const { table } = planPlacement({ roster, policies, table: initialTable(roster, 4, policies) }, undefined, {
    avoided: ['db2'],
    full: ['db1'],
  });
  table[0]!.followers.includes('db3');
  const all = table.flatMap(({ followers }) => followers);
  all satisfies NodeId[];
}

// Compiled with --strict against the installed packages, and then run.
import assert from 'node:assert/strict';
import { Counter, Evidence, ObservedSet, Register } from '@engram/conflict';
import { histories, mergeLaws } from '@engram/conflict/testing';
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

export async function onlyCompiled(): Promise<void> {
  // @ts-expect-error The merge takes numbers.
  mergeLaws(Math.max, fc.string());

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

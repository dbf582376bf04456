import { instant, plusMs, Random, wake, type Wake } from '@engram/kernel';
import { expect, test } from 'vitest';
import { alive } from '../../../test/call-fixtures.js';
import { CoreHarness } from '../../../test/swim-fixtures.js';
import { BroadcastCore, broadcastLimits, type BroadcastCoreEvent, type BroadcastLimits } from './broadcast-core.js';

/** A sender whose members, one for each letter, have acknowledged one broadcast. */
function senderOf(names: string, limits: Partial<BroadcastLimits> = {}) {
  const core = new BroadcastCore(CoreHarness.joined([]).core, Random.fromSeed(1), { ...broadcastLimits, ...limits });
  const unfinished = new Map<string, number>();
  let now = instant(0);
  /** Returns the batches that the event causes, as `route: number of broadcasts`. */
  const handle = (event: BroadcastCoreEvent | Wake): string[] =>
    core.handle(event, now).map((effect) => {
      if (effect.kind !== 'send-batch') return effect.kind;
      const route = effect.via === effect.batch.to ? effect.via : `${effect.via}>${effect.batch.to}`;
      unfinished.set(route, effect.id);
      return `${route}: ${effect.batch.broadcasts.length}`;
    });
  const sender = {
    core,
    hasRoom: () => core.hasRoom(now),
    broadcast: () => handle({ kind: 'broadcast', topic: 't', bytes: new Uint8Array(0) }),
    acknowledge: (route: string) =>
      handle({ kind: 'batch-finished', id: unfinished.get(route)!, receipt: { joinedAgoMs: 1 } }),
    fail: (route: string) => handle({ kind: 'batch-finished', id: unfinished.get(route)!, receipt: 'failed' }),
    see: (name: string, state: 'alive' | 'dead') =>
      handle({ kind: 'member-changed', member: { ...alive(name), state }, isForgotten: false }),
    wait: (ms: number) => ((now = plusMs(now, ms)), handle(wake)),
  };
  for (const name of names) sender.see(name, 'alive');
  sender.broadcast();
  for (const name of names + names) sender.acknowledge(name);
  sender.wait(10);
  return sender;
}

test('the size of a cluster counts this node, and not the dead', () => {
  const sender = senderOf('bcd', { membersMax: 3 });
  expect(sender.core.isClusterSmall).toBe(false);
  sender.see('d', 'dead');
  expect(sender.core.isClusterSmall).toBe(true);
});

test('the first broadcast goes at once, and those right after it share a batch', () => {
  const sender = senderOf('bc');
  expect(sender.broadcast()).toEqual(['b: 1', 'c: 1']);
  expect([sender.broadcast(), sender.acknowledge('b'), sender.broadcast()].flat()).toEqual([]);
  expect(sender.wait(1)).toEqual(['b: 2']);
  expect(sender.acknowledge('c')).toEqual(['c: 2']);
});

test('a failed batch is repeated after a pause, and a dead member gets it when it returns', () => {
  const sender = senderOf('b');
  sender.broadcast();
  expect(sender.fail('b')).toEqual([]);
  expect(sender.wait(100)).toEqual(['b: 1']);
  sender.see('b', 'dead');
  expect([sender.fail('b'), sender.wait(10_000)].flat()).toEqual([]);
  expect(sender.see('b', 'alive')).toEqual(['b: 1']);
});

test('a silent majority holds the sender back for one probe period at most', () => {
  const sender = senderOf('bcd', { aheadMax: 1 });
  sender.broadcast();
  sender.acknowledge('b');
  expect(sender.hasRoom()).toBe(false);
  expect(sender.wait(1_000)).toEqual(['b>c: 1', 'b>d: 1']);
  expect(sender.hasRoom()).toBe(true);
});

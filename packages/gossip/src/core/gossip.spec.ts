import { canonicalJson } from '@engram/kernel';
import { describe, expect, test, vi } from 'vitest';
import { GossipWorld, type Note } from '../../test/gossip-world.js';
import { fingerprintOf, FingerprintTree } from './fingerprint-tree.js';
import { encodeMessage, encodePart } from './gossip-messages.js';

const note = (text: string, version = 1): Note => ({ version, text });

/** Lets time pass, and returns how long it took until the condition held. */
function seconds(world: GossipWorld, most: number, until: () => boolean): number {
  let passed = 0;
  for (; passed < most && !until(); passed++) world.world.run({ untilMs: world.world.nowMs + 1_000 });
  return passed;
}

/** The digests that a process has below its root. */
function childrenOf({ notes }: GossipWorld['processes'][0]): readonly bigint[] {
  const tree = new FingerprintTree();
  for (const [key, value] of notes) tree.set(key, fingerprintOf(key, canonicalJson(value)));
  return tree.children({ level: 0, index: 0 });
}

test('two processes exchange what only one of them has, and the newer version of what both have', () => {
  const world = new GossipWorld({ seed: 1, nodes: 2 });
  const [a, b] = world.processes as [GossipWorld['processes'][0], GossipWorld['processes'][0]];
  a.write('only a', note('x'));
  b.write('only b', note('y'));
  a.write('both', note('old'));
  b.write('both', note('new', 2));
  seconds(world, 20, () => world.areEqual);
  for (const { notes } of [a, b])
    expect(Object.fromEntries(notes)).toEqual({ 'only a': note('x'), 'only b': note('y'), both: note('new', 2) });
});

test('equal processes send little, and ever more rarely', () => {
  const world = new GossipWorld({ seed: 5, nodes: 2 });
  for (const { write } of world.processes) for (let i = 0; i < 1_000; i++) write(`note ${i}`, note('same'));
  seconds(world, 600, () => false);
  const before = world.bytes;
  seconds(world, 600, () => false);
  // Two processes, two messages a minute each.
  expect((world.bytes - before) / 600 / 2).toBeLessThan(5);
});

test('ten of ten thousand records cost a small part of the state @slow', () => {
  const world = new GossipWorld({ seed: 6, nodes: 2 });
  const [a, b] = world.processes as [GossipWorld['processes'][0], GossipWorld['processes'][0]];
  const text = 'x'.repeat(100);
  for (let i = 0; i < 10_000; i++) for (const one of [a, b]) one.write(`note ${i}`, note(text));
  seconds(world, 60, () => world.areEqual);
  const before = world.bytes;
  for (let i = 0; i < 10; i++) a.write(`note ${i * 997}`, note(text, 2));
  seconds(world, 60, () => world.areEqual);
  expect(world.areEqual).toBe(true);
  expect(world.bytes - before).toBeLessThan(10_000);
});

describe('what a peer sends is not believed', () => {
  const heard = (bytes: Uint8Array, times = 1): GossipWorld => {
    const world = new GossipWorld({ seed: 7, nodes: 2 });
    const [a] = world.processes as [GossipWorld['processes'][0]];
    a.write('mine', note('x'));
    for (let i = 0; i < times; i++) a.driver.dispatch({ kind: 'received', from: 'n2', bytes });
    return world;
  };

  test('a peer that claims differences for ever is left alone after a few exchanges @slow', () => {
    const world = new GossipWorld({ seed: 8, nodes: 2 });
    const [a, b] = world.processes as [GossipWorld['processes'][0], GossipWorld['processes'][0]];
    a.write('mine', note('x'));
    seconds(world, 30, () => world.areEqual);
    // The other process answers every root with an invented child, and hides its records.
    b.core.handle = (event) => {
      if (event.kind !== 'received') return [];
      const part = { kind: 'children', tree: 'notes', node: { level: 0, index: 0 }, digests: childrenOf(a) } as const;
      return [{ kind: 'send', to: 'n1', bytes: encodeMessage([encodePart(part)]) }];
    };
    seconds(world, 120, () => world.reports.length > 0);
    expect(world.reports).toEqual(['n2: it claims differences that do not exist']);
    const before = world.messages;
    seconds(world, 300, () => false);
    expect(world.messages).toBe(before);
  });

  test('bytes that are no message are reported', () => {
    expect(heard(Uint8Array.of(1, 2, 3)).reports).toEqual(['n2: it is not a message of this protocol']);
    expect(heard(Uint8Array.of(0x91, 9)).reports).toEqual(['n2: it has version 9, and this process has 1']);
  });
});

test('a process that fills a newcomer reads few records that it does not send', () => {
  const world = new GossipWorld({ seed: 1, nodes: 2, gossip: { messageBytesMax: 500 } });
  const [full] = world.processes;
  for (let i = 0; i < 3_000; i++) full.write(`note ${i}`, note('text'));
  const reads = vi.spyOn(full.notes, 'get');
  seconds(world, 120, () => world.areEqual);
  expect(world.areEqual).toBe(true);
  expect(reads.mock.calls.length).toBeLessThan(3 * 3_000);
});

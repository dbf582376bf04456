import { instant, msBetween, plusMs, Random } from '@engram/kernel';
import { canonicalJson, wake } from '@engram/kernel/internal/core';
import { describe, expect, test, vi } from 'vitest';
import { GossipWorld, type Note } from '../../test/gossip-world.js';
import { fingerprintOf, FingerprintTree } from './fingerprint-tree.js';
import { decodeMessage, encodeMessage, encodePart, type Part } from './gossip-messages.js';
import { GossipCore } from './gossip.js';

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

  test('bytes that are no message are reported, and another version once', () => {
    expect(heard(Uint8Array.of(1, 2, 3)).reports).toEqual(['n2: it is not a message of this protocol']);
    expect(heard(Uint8Array.of(0x91, 9), 3).reports).toEqual([
      'n2: n2 speaks version 9 of the protocol of @engram/gossip, and this process speaks version 1',
    ]);
  });
});

test('a process that fills a newcomer reads few records that it does not send', () => {
  const world = new GossipWorld({ seed: 1, nodes: 2, gossip: { messageBytesMax: 200 } });
  const [full] = world.processes;
  for (let i = 0; i < 1_200; i++) full.write(`note ${i}`, note('text'));
  const reads = vi.spyOn(full.notes, 'get');
  seconds(world, 120, () => world.areEqual);
  expect(world.areEqual).toBe(true);
  expect(reads.mock.calls.length).toBeLessThan(3 * 1_200);
});

test('one of 300 records is found with a small part of their fingerprints', () => {
  const world = new GossipWorld({ seed: 6, nodes: 2 });
  for (const { write } of world.processes) for (let i = 0; i < 300; i++) write(`note ${i}`, note('x'));
  world.processes[0]!.write('note 7', note('x', 2));
  seconds(world, 20, () => world.areEqual);
  expect(world.areEqual).toBe(true);
  expect(world.bytes).toBeLessThan(300 * 4);
});

describe('a core with the record x = 1 that has begun an exchange with b', () => {
  const tree = 'numbers';
  const record = (value: number): Part => ({ kind: 'records', tree, records: [['x', `${value}`]], wanted: [] });
  const noDifference: Part = {
    kind: 'fingerprints',
    tree,
    node: { level: 0, index: 0 },
    fingerprints: [fingerprintOf('x', '1')],
  };
  const report = (reason: string, peer = 'b') => ({ kind: 'peer-reported', peer, reason });

  function begun(merge: (ours: number, theirs: number) => number = Math.max) {
    let [value, now] = [1, instant(0)];
    const records = { get: () => value, merge: (_tree, _key, theirs) => (value = merge(value, theirs)) };
    const core = new GossipCore([tree], records, Random.fromSeed(1));
    /** The effects, with the parts of a message in its place. */
    const handle = (event) =>
      core
        .handle(event, now)
        .flatMap((effect) => (effect.kind === 'send' ? decodeMessage(effect.bytes).parts : effect));
    handle({ kind: 'changed', tree, key: 'x' });
    handle({ kind: 'peers', peers: ['b'] });
    return {
      core,
      /** As a shared map does. */
      overwrite(next: number) {
        value = next;
        core.reindex(tree, 'x');
      },
      handle,
      hear: (part: Part, from = 'b') => handle({ kind: 'received', from, bytes: encodeMessage([encodePart(part)]) }),
      waitsMs: () => msBetween(now, core.nextWake()!),
      advance: (ms: number) => ((now = plusMs(now, ms)), handle(wake)),
    };
  }

  test('goes on soon after a record that was news, and rests after one that was not', () => {
    const { hear, waitsMs } = begun();
    expect([hear(record(2)), waitsMs()]).toEqual([[{ kind: 'merged', from: 'b', tree, keys: ['x'] }], 20]);
    expect(hear(record(2))).toEqual([]);
    expect(waitsMs()).toBeGreaterThanOrEqual(2_500);
  });

  test('leaves b alone for ten minutes after five exchanges about differences that do not exist', () => {
    const { hear, handle, waitsMs, advance } = begun();
    for (let exchange = 1; exchange < 5; exchange++) {
      expect([hear(noDifference), hear(noDifference)]).toEqual([[], []]);
      expect(waitsMs()).toBeGreaterThanOrEqual(2_500);
      advance(7_500);
    }
    expect(hear(noDifference)).toEqual([report('it claims differences that do not exist')]);
    expect([handle({ kind: 'hurry' }), waitsMs()]).toEqual([[], 600_000]);
    expect(advance(600_000)).toMatchObject([{ kind: 'root' }]);
    expect(hear(noDifference)).toEqual([]);
  });

  test('does not hold it against b if a record has moved in the exchange', () => {
    const { hear, waitsMs } = begun();
    hear(record(0));
    expect([hear(noDifference), waitsMs()]).toEqual([[], 500]);
  });

  test('rests once when b is equal, and begins again at once in a hurry', () => {
    const { core, hear, handle, waitsMs } = begun();
    const equal: Part = { kind: 'equal', tree, root: core.root(tree)! };
    expect(handle({ kind: 'hurry' })).toEqual([]);
    hear(equal);
    const restMs = waitsMs();
    expect([hear(equal), waitsMs()]).toEqual([[{ kind: 'equal', peer: 'b', tree }], restMs]);
    expect(handle({ kind: 'hurry' })).toEqual([{ ...equal, kind: 'root' }]);
  });

  test('sends a disputed record fifteen times, and reports it once if a later exchange still finds it', () => {
    const { hear, handle, advance } = begun((ours) => ours);
    const quarrel = (from: string) => {
      const together = Array.from({ length: 40 }, () => hear(record(2), from));
      advance(2_500);
      return [...together, hear(record(2), from), hear(record(2), from)];
    };
    const expected = (from: string) => [
      ...Array(15).fill([record(1)]),
      ...Array(25).fill([]),
      [report('the merge of x gives one result here and another one there', from)],
      [],
    ];
    expect(quarrel('b')).toEqual(expected('b'));
    handle({ kind: 'changed', tree, key: 'x' });
    expect(quarrel('b')).toEqual(expected('b'));
    expect(quarrel('c')).toEqual(expected('c'));
  });

  test('answers an old record once per exchange while writes overtake the answers', () => {
    const { hear, advance, overwrite } = begun();
    expect(hear(record(0))).toEqual([record(1)]);
    overwrite(3);
    expect(hear(record(2))).toEqual([]);
    advance(2_500);
    expect(hear(record(2))).toEqual([record(3)]);
  });

  test('reports a record that its merge refuses once, and again after both have agreed', () => {
    const { hear } = begun(() => {
      throw new Error('no version');
    });
    const refused = [report('its record x was refused: no version')];
    expect([2, 2, 1, 2].map((value) => hear(record(value)))).toEqual([refused, [], [], refused]);
  });
});

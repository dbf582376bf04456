import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { MapWorld, peerLists } from '../../test/map-world.js';

test.each(Object.entries(peerLists(100)))(
  'a change reaches 100 processes within a second and n log n pushes, if %s @slow',
  (_name, peersOf) => {
    const world = new MapWorld({ seed: 1, nodes: 100, ...(peersOf && { peersOf }) });
    world.processes[0]!.set('key', 1);
    expect(world.msUntilAllHave('key', 1)).toBeLessThanOrEqual(1_000);
    world.world.runFor(500);
    expect(world.pushes).toBeLessThan(100 * Math.log2(100));
    expect(world.processes.map(({ core }) => core.queued)).toEqual(Array(100).fill(0));
  },
);

test.each(['all know all', 'each knows four', 'each knows only the first', 'each knows only the one before'] as const)(
  'a change reaches 8 processes with n log n pushes, if %s',
  (name) => {
    const peersOf = peerLists(8)[name];
    const world = new MapWorld({ seed: 1, nodes: 8, ...(peersOf && { peersOf }) });
    world.processes[0]!.set('key', 1);
    expect(world.msUntilAllHave('key', 1)).toBeLessThan(200);
    world.world.runFor(500);
    expect(world.pushes).toBeLessThan(8 * Math.log2(8));
    expect(world.processes.map(({ core }) => core.queued)).toEqual(Array(8).fill(0));
  },
);

test('a change is pushed to a process that has called, although it is not listed', () => {
  const world = new MapWorld({ seed: 1, nodes: 2, peersOf: (at) => (at === 0 ? [] : [0]) });
  world.processes[1]!.set('first', 1);
  world.world.runFor(200);
  world.processes[0]!.set('key', 1);
  expect(world.msUntilAllHave('key', 1)).toBeLessThan(100);
});

test('a process that the writer cannot reach gets the change from another one', () => {
  const world = new MapWorld({ seed: 1, nodes: 5 });
  world.loses = (from, to) => from === 0 && to === 3;
  world.processes[0]!.set('key', 1);
  expect(world.msUntilAllHave('key', 1)).toBeLessThan(100);
});

test('a lost push is sent again', () => {
  const world = new MapWorld({ seed: 1, nodes: 2 });
  world.loses = () => world.pushes < 3;
  world.processes[0]!.set('key', 1);
  expect(world.msUntilAllHave('key', 1)).toBeLessThan(1_000);
  expect(world.pushes).toBe(3);
});

test('the writes of one turn share a push, with the last value of each key', () => {
  const world = new MapWorld({ seed: 1, nodes: 2 });
  for (let value = 1; value <= 1_000; value++) world.processes[0]!.set(`key ${value % 3}`, value);
  expect(world.processes[0]!.core.queued).toBe(3);
  expect(world.msUntilAllHave('key 1', 1_000)).toBeLessThan(100);
  expect(world.pushes).toBe(1);
});

test.each(
  someOf([
    [1_025, 2],
    [10_000, 10],
  ]),
)('a burst of %i goes in %i small pushes, and leaves nothing in the queue', (keys, pushes) => {
  const world = new MapWorld({ seed: 1, nodes: 2 });
  for (let key = 1; key <= keys; key++) world.processes[0]!.set(`key ${key}`, 1);
  expect(world.msUntilAllHave(`key ${keys}`, 1)).toBeLessThan(1_000);
  world.world.runFor(50);
  expect(world.processes.map(({ records, core }) => [records.size, core.queued])).toEqual(Array(2).fill([keys, 0]));
  expect(world.pushes).toBe(pushes);
  expect(world.pushBytesMax).toBeLessThan(13_000);
});

test('nothing stays queued for a peer that is down, and the next push makes it catch up', () => {
  const world = new MapWorld({ seed: 1, nodes: 2 });
  const [a, b] = world.processes;
  world.loses = () => true;
  a!.set('missed', 1);
  world.world.runFor(60_000);
  expect([a!.core.queued, a!.core.isSettled, b!.records.size]).toEqual([0, true, 0]);
  world.loses = () => false;
  a!.set('next', 1);
  expect(world.msUntilAllHave('missed', 1)).toBeLessThan(100);
});

test('a map that closes tries once more to reach a peer that was down', () => {
  const world = new MapWorld({ seed: 1, nodes: 2 });
  const [a] = world.processes;
  world.loses = () => true;
  a!.set('key', 1);
  while (!a!.core.isSettled) world.world.runFor(1);
  world.loses = () => false;
  a!.driver.dispatch({ kind: 'closing' });
  expect(a!.core.isSettled).toBe(false);
  expect(world.msUntilAllHave('key', 1)).toBeLessThan(25);
});

test('a new process that compares with several peers at once finds each of them equal', () => {
  const world = new MapWorld({ seed: 1, nodes: 3, peersOf: () => [] });
  for (const { set } of world.processes.slice(1)) for (let key = 0; key < 20; key++) set(`${key}`, 1);
  world.processes[0]!.driver.dispatch({ kind: 'peers', peers: ['n1', 'n2'], compared: ['n1', 'n2'] });
  world.world.runFor(200);
  expect([...world.equal].sort()).toEqual(['n0 n1', 'n0 n2']);
});

test('the pushes of a merge that never settles come to an end', () => {
  const world = new MapWorld({ seed: 1, nodes: 10, merge: (a, b) => a + b, peersOf: (index) => [(index + 1) % 10] });
  world.processes[0]!.set('key', 1);
  world.processes[5]!.set('key', 2);
  world.world.runFor(1_000);
  expect(world.pushes).toBeLessThan(100);
});

test('a comparison during a burst does not fetch what the pushes bring', () => {
  const world = new MapWorld({ seed: 1, nodes: 2 });
  const [a, b] = world.processes;
  let sent = 0;
  for (let key = 1; key <= 5_000; key++) a!.set(`key ${key}`, 1);
  // Hashes the keys, so that the writer answers while the burst lasts.
  a!.driver.dispatch({ kind: 'loaded', changes: Array.from(a!.records.all(), ([tree, key]) => ({ tree, key })) });
  world.msUntilAllHave('key 1', 1);
  b!.driver.dispatch({ kind: 'peers', peers: ['n0'], compared: [] });
  b!.driver.dispatch({ kind: 'peers', peers: ['n0'], compared: ['n0'] });
  const pushes = world.pushes;
  world.loses = (from) => {
    if (from === 0) sent += 1;
    return false;
  };
  expect(world.msUntilAllHave('key 5000', 1)).toBeLessThan(1_000);
  expect(sent - (world.pushes - pushes)).toBe(1);
});

test('a new process that is slow to merge what it loads fetches each record once @slow', () => {
  const largeMessagesAt = (msEach: number): number => {
    const world = new MapWorld({ seed: 1, nodes: 2, peersOf: () => [] });
    const [full, fresh] = world.processes;
    for (let key = 0; key < 2_000; key++) full!.set(`key ${key}`, 1);
    world.world.runFor(2_000);
    let [large, busyUntilMs] = [0, 0];
    // Records queue up, and a small message waits for one turn.
    world.delayMsOf = (bytes) => {
      if (!Buffer.from(bytes).includes('key ')) return msEach;
      large += 1;
      busyUntilMs = Math.max(busyUntilMs, world.world.nowMs) + msEach;
      return busyUntilMs - world.world.nowMs;
    };
    fresh!.driver.dispatch({ kind: 'peers', peers: ['n0'], compared: ['n0'] });
    world.world.runFor(2_000);
    expect([fresh!.records.size, [...world.equal]]).toEqual([2_000, ['n1 n0']]);
    return large;
  };
  expect(largeMessagesAt(40)).toBe(largeMessagesAt(0));
});

import { expect, test } from 'vitest';
import { CopyWorld, keysOf } from '../../test/copy-world.js';
import { LastWriteRecords } from './last-write/last-write-records.js';

function worldWith(keys = 300) {
  const world = new CopyWorld();
  return { world, old: world.open('old', { stored: keysOf(keys) }) };
}

test('a map waits for a peer that is busy, and opens with all its content', () => {
  const { world, old } = worldWith();
  old.busyUntilMs = 25_000;
  expect(world.open('new', { peers: ['old'] }).opening).toMatchObject({ kind: 'opened', source: 'old', size: 300 });
});

test('the opening fails if the only peer stays silent', () => {
  const { world, old } = worldWith(1);
  old.busyUntilMs = Infinity;
  expect(world.open('new', { peers: ['old'] }).opening).toMatchObject({ cause: 'silent', peer: 'old', atMs: 30_000 });
});

test.each([
  { stored: 10, routeless: ['old'], opening: { kind: 'opened', source: undefined } },
  { stored: 0, routeless: ['old'], opening: { cause: 'gone' } },
  { stored: 10, routeless: [], opening: { cause: 'gone' } },
])(
  'without a merge, only a map with content opens beside a peer without a route: %j',
  ({ stored, routeless, opening }) => {
    const world = new CopyWorld();
    world.open('old', { records: new LastWriteRecords('0000000001') }).busyUntilMs = Infinity;
    const records = new LastWriteRecords('0000000002');
    for (let count = 0; count < stored; count++) records.set(`key ${count}`, '1');
    const opener = world.start('new', { peers: ['old'], records });
    world.run(10_000);
    opener.driver.dispatch({ kind: 'peers', peers: [], compared: [], routeless });
    expect(opener.opening).toMatchObject(opening);
  },
);

test('a silent peer does not delay the copy of another one', () => {
  const { world } = worldWith();
  world.open('hung').busyUntilMs = Infinity;
  expect(world.open('new', { peers: ['hung', 'old'] }).opening.atMs).toBeLessThan(100);
});

test.each([
  ['refuse the connection', false, 1],
  ['cannot be reached', true, 2_000],
])('a map opens alone if its peers %s', (_name, isCut, atMs) => {
  const world = new CopyWorld();
  world.isCut = () => isCut;
  expect(world.open('new', { peers: ['a', 'b'] }).opening).toMatchObject({ kind: 'opened', source: undefined, atMs });
});

test.each([
  ['dies', (world) => world.kill('old')],
  [
    'returns empty',
    (world) => {
      world.kill('old');
      world.start('old');
    },
  ],
])('the opening fails if the only source %s halfway', (_name, end) => {
  const { world } = worldWith();
  const opener = world.start('new', { peers: ['old'] });
  world.until(() => opener.records.size > 0, 1);
  end(world);
  world.until(() => opener.opening);
  expect(opener.opening).toMatchObject({ kind: 'not-opened', cause: 'gone' });
});

test.each([
  ['dies', (world, name) => world.kill(name)],
  ['hangs', (world, name) => (world.running.get(name).busyUntilMs = Infinity)],
])('another peer completes the copy if the source %s halfway', (_name, end) => {
  const { world, old } = worldWith();
  world.open('other', { stored: keysOf(300) });
  const opener = world.start('new', { peers: ['old', 'other'] });
  world.until(() => opener.records.size > 0, 1);
  end(world, old.sentBytes > 1_000 ? 'old' : 'other');
  world.until(() => opener.opening);
  expect(opener.opening).toMatchObject({ kind: 'opened', size: 300 });
});

test('maps that open together do not wait for each other', () => {
  const world = new CopyWorld();
  const peers = ['a', 'b', 'c'];
  const maps = peers.map((name) => world.start(name, { peers }));
  world.run(500);
  expect(maps.map(({ opening }) => opening?.kind)).toEqual(['opened', 'opened', 'opened']);
});

test('maps that open together from their files get the content of all', () => {
  const world = new CopyWorld();
  const peers = ['a', 'b', 'c'];
  const maps = peers.map((name) => world.start(name, { peers, stored: keysOf(10, name) }));
  world.run(1_000);
  expect(maps.map(({ opening }) => opening?.size)).toEqual([30, 30, 30]);
});

test('a map that is opening is no source while a loaded one exists, however indirectly', () => {
  const { world, old } = worldWith();
  old.busyUntilMs = 5_000;
  const line = ['old', 'a', 'b', 'c'];
  const maps = line.slice(1).map((name, at) => world.start(name, { peers: [line[at], 'c'], stored: keysOf(1) }));
  world.run(6_000);
  expect(maps.map(({ opening }) => opening?.size)).toEqual([300, 300, 300]);
});

test('an empty map is no source while another peer has yet to respond', () => {
  const { world, old } = worldWith();
  world.open('empty');
  old.busyUntilMs = 5_000;
  expect(world.open('new', { peers: ['empty', 'old'] }).opening.size).toBe(300);
});

test('a map with a file fetches only what differs', () => {
  const { world, old } = worldWith(2_000);
  const { opening } = world.open('new', { peers: ['old'], stored: keysOf(1_998) });
  expect(opening.size).toBe(2_000);
  expect(old.sentBytes).toBeLessThan(2_000);
});

test.each([0, 250])('writes that never pause do not delay a map that opens with %i stored keys', (stored) => {
  const { world, old } = worldWith();
  world.every(1, () => old.set(`hot ${world.nowMs % 20}`, world.nowMs));
  world.run(20);
  const { opening } = world.open('new', { peers: ['old'], stored: keysOf(stored) });
  expect(opening.size).toBe(320);
  expect(opening.atMs).toBeLessThan(100);
});

test('a copy goes on although its source is struck from the list', () => {
  const { world } = worldWith();
  const opener = world.start('new', { peers: ['old'] });
  world.until(() => opener.records.size > 0, 1);
  opener.driver.dispatch({ kind: 'peers', peers: [], compared: [] });
  world.until(() => opener.opening);
  expect(opener.opening).toMatchObject({ kind: 'opened', size: 300 });
});

test.each([
  [1, 'opened'],
  [3_000, 'opened'],
  [5_000, 'not-opened'],
])('behind a balancer that drops each request after %i ms, the map has %s', (ms, kind) => {
  const world = new CopyWorld();
  world.dropsAfterMs = () => ms;
  expect(world.open('new', { peers: ['balancer'] }).opening.kind).toBe(kind);
});

test('a map waits for a busy peer although the balancer in front of it gives up on requests', () => {
  const { world } = worldWith();
  world.dropsAfterMs = () => (world.nowMs < 9_000 ? 2_000 : undefined);
  expect(world.open('new', { peers: ['old'] }).opening).toMatchObject({ kind: 'opened', size: 300 });
});

test.each([
  ['has been busy', (old) => (old.busyUntilMs = Infinity), ({ world }) => world.nowMs > 1_000],
  ['has sent a part', () => undefined, ({ opener }) => opener.records.size > 0],
])('the opening fails if a balancer begins to drop the requests to a peer that %s', (_name, prepare, begins) => {
  const { world, old } = worldWith();
  prepare(old);
  const opener = world.start('new', { peers: ['old'] });
  world.until(() => begins({ world, opener }), 1);
  world.dropsAfterMs = () => 1;
  world.until(() => opener.opening);
  expect(opener.opening.kind).toBe('not-opened');
});

test.each([
  [1, 19_000, 'old'],
  [1, Infinity, undefined],
  [3_000, Infinity, undefined],
])('without a merge, if requests are dropped after %i ms until %d ms, the source is %s', (ms, untilMs, source) => {
  const world = new CopyWorld();
  world.open('old', { records: new LastWriteRecords('0000000001') });
  world.dropsAfterMs = () => (world.nowMs < untilMs ? ms : undefined);
  const { opening } = world.open('new', { peers: ['old'], records: new LastWriteRecords('0000000002') });
  expect(opening).toMatchObject({ kind: 'opened', source });
  expect(opening.atMs).toBeGreaterThanOrEqual(19_000);
});

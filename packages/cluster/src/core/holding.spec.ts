import { expect, test } from 'vitest';
import { holderSettings, mayHold, settingsToRecord, Tenancy } from './holding.js';

const job = { peers: 'none', isCommand: false, partitions: 64 };
const [command, member] = [
  { ...job, isCommand: true },
  { ...job, peers: 'others' },
];

test.each([
  [{}, [true, true, true]],
  [{ hasPeers: true, hasOthers: false }, [false, true, true]],
  [{ hasOthers: true }, [false, false, true]],
])('whether a job, a command and a member may hold %j', (recorded, expected) => {
  expect([job, command, member].map((each) => mayHold(recorded, each))).toEqual(expected);
});

test.each([
  [{}, undefined, 32],
  [{ storeBytesMax: 256 }, undefined, 256],
  [{ storeBytesMax: 8 }, undefined, 32],
  [{ storeBytesMax: 8, isBoundSet: true }, undefined, 8],
  [{ storeBytesMax: 256, isBoundSet: true }, 16, 16],
])('with %j, the option %s and memory for 32, the bound is %i', (recorded, storeBytesMax, bound) => {
  expect(holderSettings(recorded, { ...job, storeBytesMax }, 32).storeBytesMax).toBe(bound);
});

test('a directory keeps its partitions, and its zone until another is named', () => {
  const recorded = { partitions: 4, zone: 'a' };
  expect(holderSettings(recorded, job, 32)).toMatchObject(recorded);
  expect(holderSettings(recorded, { ...job, zone: 'b' }, 32).zone).toBe('b');
});

test.each([
  ['none', { hasOthers: false }, false],
  ['self', { hasOthers: false }, true],
  ['others', undefined, true],
  ['others', { hasOthers: false }, false],
  ['others', { hasOthers: true }, true],
])('after a holder with the peers %s in the cluster %j, peers are needed: %s', (peers, cluster, hasPeers) => {
  expect(settingsToRecord({}, { ...job, peers }, {}, cluster).hasPeers).toBe(hasPeers);
});

test('a program records its bound, and a command only what it has learned of the cluster', () => {
  const [recorded, own] = [{ storeBytesMax: 8 }, { storeBytesMax: 99 }];
  expect(settingsToRecord(recorded, { ...command, ...own }, own, { partitions: 4 })).toEqual({
    ...recorded,
    partitions: 4,
  });
  const set = settingsToRecord(recorded, { ...job, ...own }, own);
  expect([set, settingsToRecord(set, job, own)]).toEqual(Array(2).fill({ ...own, isBoundSet: true, hasPeers: false }));
});

test('a process holds a replaced directory only once it has been connected to a node there', () => {
  const tenancy = new Tenancy();
  expect(tenancy.isReplacedBy('')).toBe(false);
  tenancy.connected('a');
  expect(['a', undefined, '', 'b'].map((id) => tenancy.isReplacedBy(id))).toEqual([false, false, true, true]);
  tenancy.isLost = true;
  expect(tenancy.decide({}, job, 0)).toBe('lost');
  tenancy.connected('b');
  expect([tenancy.decide({}, job, 0), tenancy.isReplacedBy('b')]).toEqual(['hold', false]);
});

test('the pause after a failure doubles up to a bound, and is short again after a healthy run', () => {
  const tenancy = new Tenancy();
  for (const [ranMs, pauseMs] of [
    ...[250, 500, 1_000, 2_000, 4_000, 8_000, 8_000].map((ms) => [0, ms]),
    [30_000, 250],
  ]) {
    tenancy.failed(-ranMs, 0);
    expect([pauseMs - 1, pauseMs].map((atMs) => tenancy.decide({}, job, atMs))).toEqual(['pause', 'hold']);
  }
});

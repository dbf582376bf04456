import { deepStrictEqual } from 'node:assert';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import {
  anyBytes,
  anyJson,
  anyNumber,
  anyText,
  anyViewKind,
  attempt,
  lend,
  refused,
} from '../../../tools/testing/test-inputs.js';
import { cases } from '../../../tools/testing/test-tier.js';
import { expectUnknownOptionsRefused } from '../../../tools/testing/unknown-options.js';
import * as core from '../src/core/index.js';
import * as main from '../src/index.js';
import { openSharedMap, type SharedMapOptions } from '../src/index.js';
import * as ranges from '../src/ranges.js';

type Numbered = readonly [number, ...unknown[]];

async function open(options: SharedMapOptions) {
  const map = await openSharedMap<Numbered>((a, b) => (a[0] >= b[0] ? a : b), options);
  onTestFinished(() => map.close());
  return map;
}

test.each([false, true])(
  'any key and value are refused, or unchanged at peers and after a restart; collectDeletes: %s',
  async (collectDeletes) => {
    const directory = await mkdtemp(join(tmpdir(), 'engram-inputs-'));
    onTestFinished(() => rm(directory, { recursive: true, force: true }));
    const early = await open({});
    const map = await open({ directory, collectDeletes, peers: [early.address] });
    const expected = new Map<string, Numbered>();
    const inputs = await fc.sample(fc.tuple(anyText, anyJson, anyBytes(), anyViewKind), { numRuns: cases(400) });
    inputs.push([`\ufeff${'x'.repeat(100)}`, `\ufeff${'x'.repeat(100)}`, Uint8Array.of(0xc1), 'Buffer']);
    for (const [at, [key, json, bytes, kind]] of inputs.entries()) {
      if (at % 7 === 0 && (await attempt(() => map.delete(key))) !== refused) expected.delete(key);
      if ((await attempt(() => lend(bytes, kind, (view) => map.set(key, [at, json, view])))) !== refused)
        expected.set(key, [at, json, bytes]);
    }
    const expectAll = (actual: typeof map) => {
      expect([...actual.keys()].sort()).toEqual([...expected.keys()].sort());
      for (const [key, value] of expected) deepStrictEqual(actual.get(key), value);
      return true;
    };
    expectAll(map);
    for (const peer of [early, await open({ peers: [map.address], intervalMs: 50 })])
      await expect.poll(() => expectAll(peer)).toBe(true);
    await map.close();
    expectAll(await open({ directory }));
  },
);

test('any key, value and ttl in a map without a merge are refused, or unchanged at a peer and after a restart', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'engram-inputs-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const peer = await openSharedMap();
  onTestFinished(() => peer.close());
  const map = await openSharedMap({ directory, peers: [peer.address] });
  const expected = new Map<string, unknown>();
  const inputs = await fc.sample(fc.tuple(anyText, anyJson, anyBytes(), anyViewKind, anyNumber), {
    numRuns: cases(400),
  });
  for (const [at, [key, json, bytes, kind, number]] of inputs.entries()) {
    if (at % 7 === 0 && (await attempt(() => map.delete(key))) !== refused) expected.delete(key);
    const ttlMs = at % 2 === 0 || (number > 0 && number < 3_600_000) ? undefined : number;
    const set = (view: Uint8Array) => map.set(key, at % 3 === 0 ? json : [json, view], { ttlMs }).size;
    if ((await attempt(() => lend(bytes, kind, set))) !== refused)
      expected.set(key, at % 3 === 0 ? json : [json, bytes]);
  }
  await map.close();
  const again = await openSharedMap({ directory });
  await again.close();
  for (const each of [map, peer, again]) deepStrictEqual(new Map(each), expected);
});

test('any ttl is refused, or leaves a map that peers and a restart can read', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'engram-inputs-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const peer = await open({});
  const map = await open({ directory, peers: [peer.address] });
  const lasting: string[] = [];
  for (const [at, [text, ttlMs]] of (
    await fc.sample(fc.tuple(anyText, anyNumber), { numRuns: cases(400) })
  ).entries()) {
    const key = text + at;
    const set = await attempt(() => map.update(key, () => [at, map.actorFor(key)], { ttlMs }));
    if (set !== refused && ttlMs > 3_600_000) lasting.push(key);
  }
  await expect.poll(() => lasting.filter((key) => !peer.has(key))).toEqual([]);
  await map.close();
  const again = await open({ directory });
  expect(lasting.filter((key) => !again.has(key))).toEqual([]);
});

test.each([true, false])('any prefix finds exactly the keys that begin with it; with a merge: %s', async (hasMerge) => {
  await using map = await (hasMerge ? openSharedMap(Math.max) : openSharedMap());
  const inputs = await fc.sample(fc.tuple(anyText, anyJson), { numRuns: cases(200) });
  for (const [at, [text, json]] of inputs.entries()) {
    await attempt(() => void map.set(text, at));
    if (at % 3 === 0) await attempt(() => map.delete(inputs[at >> 1][0]));
    const prefix = text.slice(0, at % 4);
    const expected = [...map.keys()].filter((key) => key.startsWith(prefix)).sort();
    expect(Array.from(map.entries({ prefix }), ([key]) => key)).toEqual(expected);
    expect([map.expiresAt(text), map.expiresAt(json)]).toEqual([undefined, undefined]);
    if (typeof json !== 'string') expect(() => map.entries({ prefix: json })).toThrow('prefix');
  }
});

test('the entry points refuse unknown options', async () => {
  const coreCalls = {
    GossipCore: (unknown) => new core.GossipCore(['tree'], { get() {}, merge() {} }, Random.fromSeed(1), unknown),
  };
  await expectUnknownOptionsRefused(core, coreCalls, ['FingerprintTree']);
  await expectUnknownOptionsRefused(
    main,
    {
      ...coreCalls,
      openSharedMap: [(unknown) => openSharedMap(unknown), (unknown) => openSharedMap(Math.max, unknown)],
    },
    ['FingerprintTree', 'Keyring'],
  );
  await expectUnknownOptionsRefused(ranges, {
    reconcileRanges: (unknown) => ranges.reconcileRanges({ list: () => [] }, unknown),
  });
});

const callsOfBothKinds = (map) => ({
  set: (unknown) => map.set('key', 1, unknown),
  delete: (unknown) => map.delete('key', unknown),
  saved: (unknown) => map.saved(unknown),
  replicated: (unknown) => map.replicated(unknown),
  entries: (unknown) => map.entries(unknown),
  close: (unknown) => map.close(unknown),
  on: (unknown) => map.on('received', () => {}, unknown),
});
/** Only `openSharedMap` calls `start`. */
const withoutOptions = ['start', 'get', 'has', 'expiresAt', 'keys', 'status', 'setPeers'];

test('a map with a merge refuses unknown options', async () => {
  await using map = await openSharedMap(Math.max);
  const calls = { ...callsOfBothKinds(map), update: (unknown) => map.update('key', () => 1, unknown) };
  await expectUnknownOptionsRefused(map, calls, [...withoutOptions, 'actorFor']);
});

test('a map without a merge refuses unknown options', async () => {
  await using map = await openSharedMap();
  await expectUnknownOptionsRefused(map, callsOfBothKinds(map), [...withoutOptions, 'values', 'forEach']);
});

import { deepStrictEqual } from 'node:assert';
import { Random } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { fingerprintOf } from './core/fingerprint-tree.js';
import { reconcileRanges, type RangeExchange, type RangeRecord } from './ranges.js';
import { answerRange } from './core/sorted-ranges.js';

/** The greatest version of a key wins, and this one is its tombstone. */
const removed = 9;
const keyAt = (index: number): string => `k${`${index}`.padStart(5, '0')}`;

class Store {
  readonly versions = new Map<string, number>();
  #sorted: string[] = [];

  merge(key: string, version: number): void {
    this.versions.set(key, Math.max(version, this.versions.get(key) ?? 0));
  }

  readonly list = (after: string, limit: number): RangeRecord[] => {
    if (this.#sorted.length < this.versions.size) this.#sorted = [...this.versions.keys()].sort();
    let [first, end] = [0, this.#sorted.length];
    while (first < end) {
      const middle = (first + end) >> 1;
      if (this.#sorted[middle]! > after) end = middle;
      else first = middle + 1;
    }
    const keys = this.#sorted.slice(first, first + limit);
    return keys.map((key) => recordOf(key, this.versions.get(key)!));
  };
}

const records = new Map<string, RangeRecord[]>();

function recordOf(key: string, version: number): RangeRecord {
  if (!records.has(key)) records.set(key, []);
  const byVersion = records.get(key)!;
  if (!byVersion[version]) {
    const fingerprint = Number(fingerprintOf(key, `${version}`) >> 12n);
    byVersion[version] = { key, fingerprint, isTombstone: version === removed };
  }
  return byVersion[version];
}

function exchangeOf(here: Store, there: Store) {
  const seen = { requests: [] as string[], listed: 0, sent: [] as string[], taken: [] as string[] };
  const exchange: RangeExchange = {
    list: here.list,
    ask: (request) => {
      seen.requests.push(JSON.stringify(request));
      const answer = answerRange(there.list, JSON.parse(seen.requests.at(-1)!));
      seen.listed += answer.records?.length ?? 0;
      return Promise.resolve(JSON.parse(JSON.stringify(answer)));
    },
    send: (keys) => {
      seen.sent.push(...keys);
      for (const key of keys) there.merge(key, here.versions.get(key)!);
    },
    take: (keys) => {
      seen.taken.push(...keys);
      for (const key of keys) here.merge(key, there.versions.get(key)!);
    },
  };
  return { exchange, seen };
}

/** Runs of keys, with the version on each side; 0 for none. The lengths lie around the sizes of parts and ranges. */
const version = fc.constantFrom(0, 1, 1, 1, 2, removed);
const length = fc.oneof(fc.integer({ min: 1, max: 40 }), fc.constantFrom(31, 32, 33, 127, 128, 129, 511, 512, 513));
const runs = fc.array(fc.tuple(length, version, version), { maxLength: 6 });

function storesOf(given: readonly (readonly [number, number, number])[]): [Store, Store] {
  const [here, there] = [new Store(), new Store()];
  let next = 0;
  for (const [count, ours, theirs] of given)
    for (const end = next + count; next < end; next++) {
      if (ours > 0) here.merge(keyAt(next), ours);
      if (theirs > 0) there.merge(keyAt(next), theirs);
    }
  return [here, there];
}

test('a walk moves exactly the records that differ, and a walk back makes the stores equal', async () => {
  await fc.assert(
    fc.property(runs, async (given) => {
      const [here, there] = storesOf(given);
      const keys = [...new Set([...here.versions.keys(), ...there.versions.keys()])].sort();
      const pairs = keys.map((key) => ({ key, ours: here.versions.get(key), theirs: there.versions.get(key) }));
      const different = pairs.filter(({ ours, theirs }) => ours !== theirs);
      const isSent = ({ ours, theirs }: (typeof pairs)[0]) => theirs === undefined || ours === removed;
      const { exchange, seen } = exchangeOf(here, there);

      expect(await reconcileRanges(exchange)).toEqual({ sent: seen.sent.length, taken: seen.taken.length });
      deepStrictEqual(
        seen.sent,
        different.filter(isSent).map(({ key }) => key),
      );
      // A part may reach into the next range, where a record that the peer has in an older version differs again.
      deepStrictEqual(
        [...new Set(seen.taken)],
        different.filter((pair) => !isSent(pair)).map(({ key }) => key),
      );

      await reconcileRanges(exchangeOf(there, here).exchange);
      const merged = new Map(pairs.map(({ key, ours = 0, theirs = 0 }) => [key, Math.max(ours, theirs)]));
      for (const store of [here, there]) deepStrictEqual(store.versions, merged);
    }),
    {
      numRuns: cases(50),
      examples: [
        [[[2_100, 0, 1]]],
        [
          [
            [1, 1, 1],
            [2_100, 0, 1],
            [600, 1, 1],
          ],
        ],
      ],
    },
  );
});

test('writes during a walk neither hide an older difference nor send an outdated record', async () => {
  await fc.assert(
    fc.property(runs, fc.nat(), async (given, seed) => {
      const [here, there] = storesOf(given);
      const random = Random.fromSeed(`${seed}`);
      const keys = [...new Set([...here.versions.keys(), ...there.versions.keys()])];
      const written = new Set<string>();
      const { exchange } = exchangeOf(here, there);
      let changed: string | undefined;
      await reconcileRanges({
        ...exchange,
        ask: (request) => {
          const answer = exchange.ask(request);
          const { key } = here.list(request.after, 1 + random.below(32)).at(-1) ?? {};
          changed = key !== undefined && here.versions.get(key) !== removed ? key : undefined;
          if (changed !== undefined) here.merge(changed, here.versions.get(changed)! + 1);
          if (changed !== undefined) written.add(changed);
          return answer;
        },
        send: (sent) => {
          expect(sent).not.toContain(changed);
          return exchange.send(sent);
        },
      });
      const missing = keys.filter((key) => !written.has(key) && !(here.versions.has(key) && there.versions.has(key)));
      expect(missing).toEqual([]);
    }),
    { numRuns: cases(30) },
  );
});

test('equal stores cost one request per 512 records, and a difference at most 16 more and 32 fingerprints', async () => {
  const [here, there] = storesOf([[3_000, 1, 1]]);
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat({ max: 2_999 }), { maxLength: 4 }), async (changed) => {
      for (const index of changed) there.merge(keyAt(index), 2);
      const { exchange, seen } = exchangeOf(here, there);
      const moved = await reconcileRanges(exchange);
      for (const store of [here, there]) for (const index of changed) store.versions.set(keyAt(index), 1);
      expect(moved).toEqual({ sent: 0, taken: changed.length });
      expect(seen.requests.length).toBeLessThanOrEqual(6 + 16 * changed.length);
      expect(seen.listed).toBeLessThanOrEqual(32 * changed.length);
    }),
    { numRuns: 10, examples: [[[]]] },
  );
});

test('requests and answers keep their bytes, because peers may run other releases', async () => {
  const listOf = (count: number) => (after: string, limit: number) =>
    Array.from({ length: count }, (_, index) => ({ key: keyAt(index), fingerprint: 2 ** 51 + index }))
      .filter(({ key }) => key > after)
      .slice(0, limit);
  const said: string[] = [];
  await reconcileRanges({
    list: listOf(33),
    ask: (request) => {
      const answer = answerRange(listOf(34), request);
      said.push(JSON.stringify(request), JSON.stringify(answer));
      return Promise.resolve(answer);
    },
    send: () => undefined,
    take: () => undefined,
  });
  expect(said).toEqual([
    '{"after":"","digest":2251799813685776,"limit":2048,"onlyWhether":true}',
    '{"isDifferent":true}',
    '{"after":"","digest":496,"limit":128,"until":"k00031"}',
    '{}',
    '{"after":"k00031","digest":2251799813685280,"limit":128}',
    '{"records":[{"key":"k00032","fingerprint":2251799813685280},{"key":"k00033","fingerprint":2251799813685281}]}',
  ]);
});

test('an answer is bounded, and a malformed request or an answer that makes no progress is refused', async () => {
  const [here, there] = storesOf([[3_000, 0, 1]]);
  expect(answerRange(there.list, { after: '', digest: 0, limit: 1e9 }).records).toHaveLength(2_048);
  for (const limit of [0, -1, 0.5, NaN])
    expect(() => answerRange(there.list, { after: '', digest: 0, limit })).toThrow('`limit` of at least 1');
  const stuck = () => Promise.resolve({ isDifferent: true, records: [], until: 'k' });
  await expect(reconcileRanges({ ...exchangeOf(here, there).exchange, ask: stuck })).rejects.toThrow('end after');
});

test('a signal ends the walk, also while the peer does not respond', async () => {
  const [here, there] = storesOf([[3, 1, 0]]);
  const { exchange, seen } = exchangeOf(here, there);
  const controller = new AbortController();
  const { signal } = controller;
  const walking = reconcileRanges({ ...exchange, ask: () => new Promise(() => undefined) }, { signal });
  controller.abort(new Error('enough'));
  await expect(walking).rejects.toBe(signal.reason);
  await expect(reconcileRanges(exchange, { signal })).rejects.toBe(signal.reason);
  expect(seen.sent).toEqual([]);
  expect(await reconcileRanges(exchange, { signal: new AbortController().signal })).toEqual({ sent: 3, taken: 0 });
});

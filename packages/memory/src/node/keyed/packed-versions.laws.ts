import { deepStrictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { KeyVersions } from './key-versions.js';
import { PackedVersions } from './packed-versions.js';
import { nextVersion, slotOfKey } from './version-ids.js';

const versionOf = (key, stamp) => nextVersion(slotOfKey(`k${key}`), undefined, 1, BigInt(stamp));

function put(keys, id, { isHeld = false, fingerprint = 0 } = {}) {
  const earlier = keys.advance('latest', id);
  const { bytes, fingerprint: before } = (earlier && keys.summaryOf(earlier, id)) ?? {};
  if (!isHeld) keys.advance('shown', id);
  if (fingerprint !== 0 && keys.latest(id) === id) keys.summarize({ id }, Math.abs(fingerprint) % 1_000, fingerprint);
  return [earlier, bytes, before];
}

test('keys that are packed and unpacked all the time answer as those that never are', async () => {
  const step = fc.record({
    key: fc.nat(7),
    stamp: fc.nat(20),
    asked: fc.nat(8),
    isHeld: fc.boolean(),
    fingerprint: fc.constantFrom(0, 1, -5, 2 ** 32 - 1),
  });
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 80 }), (steps) => {
    const both = [new KeyVersions(2), new KeyVersions()];
    for (const { key, stamp, asked, ...how } of steps) {
      const slot = slotOfKey(`k${asked}`);
      const [few, all] = both.map((keys) => [
        put(keys, versionOf(key, stamp), how),
        keys.latest(slot),
        keys.shown(slot),
        keys.size,
      ]);
      deepStrictEqual(few, all);
    }
  });
  await fc.assert(property, { numRuns: cases(50) });
});

test('a start that packs new keys at once knows what one knows that advances each', async () => {
  const step = fc.record({ key: fc.nat(7), stamp: fc.nat(20), asked: fc.nat(8) });
  let packed = 0;
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const [few, all] = [new KeyVersions(2), new KeyVersions()];
    for (const { key, stamp, asked } of steps) {
      const [id, slot] = [versionOf(key, stamp), slotOfKey(`k${asked}`)];
      const earlier = put(all, id);
      expect(few.addUnused(slot)).toBe(false);
      if (few.addUnused(id)) packed++;
      else deepStrictEqual(put(few, id), earlier);
      deepStrictEqual([few.latest(slot), few.shown(slot), few.size], [all.latest(slot), all.shown(slot), all.size]);
    }
  });
  await fc.assert(property, { numRuns: cases(50) });
  expect(packed).toBeGreaterThan(0);
});

test('keys fill several pages, and those that find no RAM there are kept all the same', () => {
  const keys = new KeyVersions(2);
  const ids = Array.from({ length: 9_000 }, (_, key) => versionOf(key, key));
  const set = vi.spyOn(PackedVersions.prototype, 'set').mockImplementationOnce(() => {
    throw new RangeError('Array buffer allocation failed');
  });
  for (const id of ids) put(keys, id);
  // One call has failed, and the last three keys are not packed yet.
  expect(set).toHaveBeenCalledTimes(ids.length - 2);
  set.mockRestore();

  expect(ids.map((id) => keys.shown(id))).toEqual(ids);
});

test('reads of packed keys pack no others, and a put that follows a read is kept', () => {
  const keys = new KeyVersions(2);
  for (let key = 0; key < 6; key++) for (const mark of ['latest', 'shown']) keys.advance(mark, versionOf(key, 1));
  const pack = vi.spyOn(PackedVersions.prototype, 'set');
  onTestFinished(() => pack.mockRestore());

  for (let key = 0; key < 6; key++) expect(keys.shown(slotOfKey(`k${key}`))).toBe(versionOf(key, 1));
  expect(pack).not.toHaveBeenCalled();

  const next = versionOf(0, 2);
  keys.latest(next);
  keys.advance('latest', next);
  keys.latest(slotOfKey('k1'));
  expect([keys.latest(next), keys.shown(next)]).toEqual([next, versionOf(0, 1)]);
});

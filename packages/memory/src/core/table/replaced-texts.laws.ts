import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { indexOf, memoryWith } from '../../../test/memory-fixtures.js';
import { MemoryTable } from './memory-table.js';
import type { Memory } from '../memory.js';

const versionOf = (key: string, number: number, content: string): Memory =>
  memoryWith(`${key}-${number}`, content, { whenMs: number % 3, metadata: { 'engram.key': key, size: number % 4 } });

test('a version that is replaced before its text is read never enters the postings', () => {
  const table = new MemoryTable();
  const append = vi.spyOn(table.postings, 'append');
  const versions = Array.from({ length: 500 }, (_, number) => versionOf('city', number, 'Lives in Oslo'));
  table.add(versionOf('plan', 0, 'Lives in Oslo'));
  table.readTexts();
  const ofOneVersion = append.mock.calls.length;
  for (const [number, version] of versions.entries()) {
    if (number > 0) table.remove(versions[number - 1]!.id, versions[number - 1]);
    table.add(version);
  }
  table.readTexts();
  expect([append.mock.calls.length, table.ordinalsEnd]).toEqual([2 * ofOneVersion, 2]);
});

const text = fc
  .array(fc.constantFrom('tea', 'boat', 'boats', 'garden', 'the', 'sold?', 'yesterday', '2023'), { minLength: 1 })
  .map((words) => words.join(' '));
const step = fc.record({
  action: fc.constantFrom('put', 'put', 'put', 'put', 'forget', 'recall'),
  key: fc.constantFrom('a', 'b', 'c', 'd'),
  text,
});

test('after any puts and forgets, a recall ranks like an index that has only had the latest versions', async () => {
  const property = fc.property(fc.array(step, { maxLength: 120, size: 'max' }), text, (steps, lastCue) => {
    const index = indexOf([]);
    const latest = new Map<string, Memory>();
    const compare = (cue: string): void => {
      const [ours, fresh] = [index, indexOf([...latest.values()])];
      const options = { limit: 10, explain: true };
      expect(ours.recall({ text: cue }, options)).toEqual(fresh.recall({ text: cue }, options));
    };
    for (const [number, { action, key, text }] of steps.entries()) {
      if (action === 'recall') {
        compare(text);
        continue;
      }
      const earlier = latest.get(key);
      if (earlier) index.remove(earlier.id, earlier);
      latest.delete(key);
      if (action === 'forget') continue;
      latest.set(key, versionOf(key, number, text));
      index.add(latest.get(key)!);
    }
    compare(lastCue);
  });
  await fc.assert(property, { numRuns: cases(100) });
});

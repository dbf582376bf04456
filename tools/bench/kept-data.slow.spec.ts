import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { keptData } from './kept-data.js';

it('fills again, from nothing, after other inputs or an interrupted fill', async () => {
  const cache = mkdtempSync(join(tmpdir(), 'engram-kept-'));
  onTestFinished(() => rmSync(cache, { recursive: true }));
  const directory = join(cache, 'data');
  const keep = (inputs: string, file: string): Promise<string> =>
    keptData(directory, inputs, async (empty) => (writeFileSync(join(empty, file), ''), file));

  expect([await keep('a', 'first'), await keep('a', 'second'), await keep('b', 'third')]).toEqual([
    'first',
    'first',
    'third',
  ]);
  await expect(keptData(directory, 'c', () => Promise.reject(new Error('interrupted')))).rejects.toThrow('interrupted');
  expect(await keep('b', 'fourth')).toBe('fourth');
  expect(readdirSync(directory)).toEqual(['fourth']);
});

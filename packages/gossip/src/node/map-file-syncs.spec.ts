import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { watchSyncs } from '../../test/watch-syncs.js';
import { openSharedMap } from '../index.js';

async function watchedMap() {
  const root = mkdtempSync(join(tmpdir(), 'gossip-'));
  const path = join(root, 'new', 'map.map');
  const syncs = await watchSyncs(() => (existsSync(path) ? readFileSync(path, 'utf8') : undefined));
  const map = await openSharedMap<number>(Math.max, { directory: join(root, 'new') });
  onTestFinished(async () => {
    await map.close();
    rmSync(root, { recursive: true });
  });
  return { map, syncs };
}

test('a new directory is synced, a new file before it gets its name, and its directory afterwards', async () => {
  const { syncs } = await watchedMap();
  expect(syncs).toEqual([
    ['directory', undefined],
    ['file', undefined],
    ['directory', expect.any(String)],
  ]);
});

test.each(['saved', 'close'] as const)(
  '%s() resolves only when the last change is written and synced',
  async (method) => {
    const { map, syncs } = await watchedMap();
    map.set('first', 1);
    await new Promise(setImmediate);
    map.set('last', 2);
    await map[method]();
    expect(syncs.at(-1)).toEqual(['file', expect.stringContaining('last')]);
  },
);

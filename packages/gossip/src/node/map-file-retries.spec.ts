import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ManualClock } from '@engram/kernel';
import { partsOf } from '@engram/kernel/internal/node';
import { expect, onTestFinished, test } from 'vitest';
import { watchSyncs } from '../../../../tools/testing/test-syncs.js';
import { MapRecords } from '../core/map-records.js';
import { openSharedMap } from '../index.js';
import { mergedContent } from './map-file-content.js';
import { MapFile } from './map-file.js';
import { codecOf } from './value-codec.js';

test('on a disk that keeps failing, changes do not rewrite the map without a pause', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-'));
  const [clock, records] = [new ManualClock(), new MapRecords(codecOf<unknown>((_, newer) => newer))];
  const host = { ...partsOf(undefined), clock };
  const file = await MapFile.open(directory, 'map', mergedContent(records, host, false), host);
  onTestFinished(() => file.close().then(() => rmSync(directory, { recursive: true })));
  let failures = 2;
  const syncs = await watchSyncs(() => {
    if (failures-- <= 0) return;
    clock.advance(100);
    throw new Error('the disk has failed');
  });
  const save = (key: string): Promise<void> => {
    records.set(key, 1);
    file.changed(records.takeChanges());
    return file.saved();
  };
  for (const key of ['first', 'second']) await expect(save(key)).rejects.toThrow('the disk has failed');
  const saved = save('third');
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(syncs).toEqual([]);
  clock.advance(900);
  await saved;
  expect(readFileSync(join(directory, 'map.map'), 'utf8')).toMatch(/first.*second.*third/s);
});

test('a close that cannot save rejects each time, frees the directory, and keeps what was saved before', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gossip-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const map = await openSharedMap({ directory });
  await map.set('saved', 1).saved();
  let isFailing = true;
  await watchSyncs(() => {
    if (isFailing) throw new Error('the disk has failed');
  });
  await expect(map.set('unsaved', 1).saved()).rejects.toThrow('the disk has failed');
  for (const call of ['close', 'close', 'saved'] as const)
    await expect(map[call]()).rejects.toThrow('the disk has failed');
  isFailing = false;
  await using again = await openSharedMap({ directory });
  expect(again.get('saved')).toBe(1);
});

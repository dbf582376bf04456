import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { backupAt, idAt, timeAt } from '../test/backup-fixtures.js';
import { watchSyncs } from '../../../tools/testing/test-syncs.js';
import { incrementsSince } from './archive-names.js';
import { BackupDirectory } from './backup-directory.js';
import { manifestName } from './manifest.js';

const { manifest } = backupAt(10);
let root: string;
const directoryAt = (path: string) => new BackupDirectory(join(root, path), join(root, 'data'));

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'engram-backups-'));
  mkdirSync(join(root, 'data'));
});
afterEach(() => rmSync(root, { recursive: true }));

test('a backup is complete once its manifest is synced, and a damaged one differs from one that was never finished', async () => {
  const directory = directoryAt('backups');
  const path = await directory.create(manifest);
  expect(await directory.find(manifest.id)).toMatchObject({ kind: 'incomplete', hasManifest: false });
  const syncs = await watchSyncs(() => {});
  await directory.complete(manifest);
  expect([syncs.map(([kind]) => kind), await directory.list()]).toEqual([
    ['file', 'directory'],
    [{ kind: 'complete', manifest }],
  ]);
  writeFileSync(join(path, manifestName), '{');
  expect(await directory.find(manifest.id)).toMatchObject({ kind: 'incomplete', hasManifest: true });
});

test('the name of each directory that a backup creates is synced', async () => {
  const syncs = await watchSyncs(() => {});
  await directoryAt('new/backups').create(manifest);
  expect(syncs.map(([kind]) => kind)).toEqual(['directory', 'directory', 'directory', 'file', 'directory']);
});

test('no name of a backup or of a file leads out of the directory', async () => {
  const directory = directoryAt('backups');
  await directory.create(manifest);
  for (const name of [manifestName, 'part-000001', 'keys.json']) writeFileSync(join(root, 'data', name), 'secret');
  for (const [id, file] of [
    ['../data', manifestName],
    [`${manifest.id}/../../data`, manifestName],
    [manifest.id, '../../data/keys.json'],
    [manifest.id, '../../data/part-000001'],
  ] as const)
    await expect(directory.read(id, file, 0, 100)).rejects.toThrow('has no file');
  expect(await directory.find('../data')).toBeUndefined();
});

test('backups are not kept in the data directory', async () => {
  for (const path of ['data', 'data/backups', 'data/..backups'])
    await expect(directoryAt(path).make()).rejects.toThrow('inside the data directory');
  await directoryAt('data-backups').make();
});

test('a backup needs the parts of the archive after it, and the four before, which may have ended later', () => {
  const ids = [1, 2, 3, 4, 5, 6, 7, 8].map(idAt);
  expect(incrementsSince(ids, { taken_at: timeAt(6.5) })).toEqual(ids.slice(1));
  expect(incrementsSince(ids, { taken_at: timeAt(20) })).toEqual(ids.slice(4));
});

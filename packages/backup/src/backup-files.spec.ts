import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { backupAt, chunkOf, idAt, placeInMemory, timeAt } from '../test/backup-fixtures.js';
import { watchSyncs } from '../../../tools/testing/test-syncs.js';
import { openPlace } from './backup-place.js';
import { openShelf } from './backup-shelf.js';
import { encrypted } from './encrypted-place.js';
import { decrypt, encrypt } from './encryption.js';
import { exportBackup } from './export-backup.js';
import { manifestName } from './manifest.js';
import { PartWriter } from './part-writer.js';
import { syncBackups } from './sync-backups.js';
import { verifyBackup } from './verify-backup.js';

const part = 'part-000001';
const key = Buffer.alloc(32, 1);
const backup = (seq = 1) => backupAt(10, [[0, 1, seq, 5]]);

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'engram-backup-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test('every part is synced whole before the parts are listed', async () => {
  const directory = temporary();
  const syncs = await watchSyncs(() => readdirSync(directory).map((name) => statSync(join(directory, name)).size));
  const writer = new PartWriter(directory, 1);
  for (const seq of [1, 2]) await writer.write(chunkOf([[0, 1, seq, 5]]));
  const [one, two] = (await writer.finish()).map(({ bytes }) => bytes);
  expect(syncs).toEqual([
    ['file', [one]],
    ['file', [one, two]],
  ]);
});

test.each([
  ['is that of another backup', () => backup(2).files.get(part)],
  ['is empty', () => Buffer.alloc(0)],
  ['has a further frame', (bytes: Buffer) => Buffer.concat([bytes, bytes])],
  ['is missing', () => undefined],
])('a backup whose part %s is neither verified nor exported', async (_, damage) => {
  const [damaged, copy] = [backup(), placeInMemory()];
  damaged.files.set(part, damage(damaged.files.get(part)!)!);
  await expect(verifyBackup(damaged)).rejects.toMatchObject({ code: 'store_damaged' });
  await expect(exportBackup(damaged, async () => copy)).rejects.toMatchObject({ code: 'store_damaged' });
  expect(copy.files.size).toBe(0);
});

test('an export replaces a partial file, and writes the manifest last', async () => {
  const copy = placeInMemory();
  await exportBackup(backup(), async () => copy);
  expect([...copy.files.keys()]).toEqual([part, manifestName]);
  copy.files.set(part, Buffer.of(1));
  await exportBackup(backup(), async () => copy);
  expect((await verifyBackup(copy)).operations.forgotten).toBe(1);
});

test('a directory without a manifest is no backup', async () => {
  const directory = temporary();
  await exportBackup(backup(), (id) => openPlace(join(directory, id)));
  mkdirSync(join(directory, idAt(20)));
  expect(await openShelf(directory, undefined).ids('backups')).toEqual([idAt(10)]);
});

test('an encrypted copy shows no text, and reads like the backup', async () => {
  const copy = placeInMemory();
  await exportBackup(backup(), async (id) => encrypted(copy, id, key));
  expect([...copy.files.values()].filter((bytes) => bytes.includes('notes') || bytes.includes('taken_at'))).toEqual([]);
  expect((await verifyBackup(encrypted(copy, idAt(10), key))).manifest).toEqual(backup().manifest);
  await expect(verifyBackup(encrypted(backup(), idAt(10), key))).rejects.toMatchObject({ code: 'store_damaged' });
});

test('an encrypted file opens only unchanged, with its key, under its name and in its backup', () => {
  const text = Buffer.from('tea');
  const sealed = encrypt(key, 'id', part, text);
  expect(decrypt(key, 'id', part, sealed)).toEqual(text);
  expect(encrypt(key, 'id', part, text)).not.toEqual(sealed);
  expect(decrypt(Buffer.alloc(32, 2), 'id', part, sealed)).toBeUndefined();
  expect(decrypt(key, 'other', part, sealed)).toBeUndefined();
  expect(decrypt(key, 'id', 'part-000002', sealed)).toBeUndefined();
  for (const [at, byte] of sealed.entries())
    expect(decrypt(key, 'id', part, Buffer.from(sealed.with(at, byte ^ 1)))).toBeUndefined();
});

test('an export does not take another backup of the same id for its own, and leaves it whole', async () => {
  const other = backupAt(10, [], { description: 'another' });
  await expect(exportBackup(backup(), async () => other)).rejects.toThrow('another backup');
  expect((await verifyBackup(other)).manifest).toEqual(other.manifest);
});

test('a sync copies and encrypts both the backups and the archive', async () => {
  const [from, to, keyFile] = [openShelf(temporary(), undefined), temporary(), join(temporary(), 'key')];
  const parts = ['backups', 'archive'] as const;
  writeFileSync(keyFile, key.toString('base64'));
  for (const each of parts) await exportBackup(backup(), (id) => from.open(each, id));
  await syncBackups(from, openShelf(to, keyFile));
  for (const each of parts) {
    await verifyBackup(await openShelf(to, keyFile).open(each, idAt(10)));
    await expect(verifyBackup(await openShelf(to, undefined).open(each, idAt(10)))).rejects.toThrow('is encrypted');
  }
});

test('a sync that fails halfway leaves no gap and claims no later time, and the next one completes it', async () => {
  const [from, to] = [openShelf(temporary(), undefined), openShelf(temporary(), undefined)];
  for (const seconds of [10, 20, 30]) await exportBackup(backupAt(seconds), (id) => from.open('archive', id));
  const quiet = { after: timeAt(30), until: timeAt(40) };
  await from.noteQuietTime(quiet);
  const second = await from.open('archive', idAt(20));
  await second.write(part, Buffer.of(1));
  await expect(syncBackups(from, to)).rejects.toMatchObject({ code: 'store_damaged' });
  expect([await to.ids('archive'), await to.quietTime()]).toEqual([[idAt(10)], undefined]);
  await exportBackup(backupAt(20), async () => second);
  expect(await syncBackups(from, to)).toEqual({ backups: 0, increments: 2 });
  expect(await to.quietTime()).toEqual(quiet);
});

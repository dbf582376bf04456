import { expect, test } from 'vitest';
import { backupIdAt, isBackupId, manifestText, readManifest, type BackupManifest } from './manifest.js';

const manifest: BackupManifest = {
  format: 1,
  id: '20261224T141500Z-4f2a1b',
  description: 'before the upgrade',
  version: '0.1.0',
  cluster_id: 'c1',
  node: 'engram-1',
  started_at: '2026-12-24T14:15:00.000Z',
  taken_at: '2026-12-24T14:15:02.000Z',
  partitions: 16,
  positions: [[3, 1, 70]],
  parts: [{ name: 'part-000001', bytes: 12, sha256: 'ab' }],
};

test('a manifest reads as it was written', () => {
  expect(readManifest(manifestText(manifest), '/backups')).toEqual(manifest);
});

test('a flipped bit at any place is found, and so is a missing end', () => {
  const bytes = Buffer.from(manifestText(manifest));
  for (let at = 0; at < bytes.length; at++) {
    const damaged = Buffer.from(bytes);
    damaged[at] = damaged[at]! ^ 1;
    expect(() => readManifest(damaged.toString('latin1'), '/backups'), `byte ${at}`).toThrow(/damaged/);
    expect(() => readManifest(bytes.toString('utf8', 0, at), '/backups'), `up to ${at}`).toThrow(/truncated/);
  }
});

test('one of a newer format names the release that can read it', () => {
  const newer = manifestText({ ...manifest, format: 3, version: '0.9.0' });
  expect(() => readManifest(newer, '/backups')).toThrow(/format 3, written by Engram 0\.9\.0/);
});

test('ids begin with the time, and nothing else is one', () => {
  const id = backupIdAt(Date.UTC(2026, 11, 24, 14, 15, 0, 15), 0x2a1);
  expect([id, isBackupId(id)]).toEqual(['20261224T141500Z-00f2a1', true]);
  for (const other of ['', '..', '../x', `${id}/..`, `${id}\n`, id.toUpperCase()])
    expect(isBackupId(other)).toBe(false);
});

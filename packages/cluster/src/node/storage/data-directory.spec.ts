/** Locking of a data directory between independent processes. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseNodeId, Random } from '@engram/kernel';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { watchSyncs } from '../../../../../tools/testing/test-syncs.js';
import { openDataDirectory, recordFormat } from './data-directory.js';

let directory: string;
let started: ChildProcess[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-lock-'));
  started = [];
});

afterEach(async () => {
  await Promise.all(started.map(kill));
  rmSync(directory, { recursive: true, force: true });
});

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}

test('damaged data is set aside once, without the identity of the node and the writes that no other node has', async () => {
  const opened = await openDataDirectory(directory, parseNodeId('a'), Random.fromSeed('aside'));
  const fill = (): void => {
    for (const name of ['wal', 'store', 'cluster', 'provisional'])
      mkdirSync(join(directory, name), { recursive: true });
    writeFileSync(join(directory, 'cluster.json'), '{}');
  };
  fill();
  expect(await opened.setAside!()).toBe(join(directory, 'damaged'));
  expect(readdirSync(directory).sort()).toEqual(['damaged', 'engram.lock', 'node.json', 'provisional']);
  expect(readdirSync(join(directory, 'damaged')).sort()).toEqual([
    'cluster',
    'cluster.json',
    'node.json',
    'store',
    'wal',
  ]);
  fill();
  expect(await opened.setAside!()).toBeUndefined();
  expect(readdirSync(directory)).toContain('store');
  await opened.release();
});

test('the audit log stays when data is set aside, and the old data still shows that it had one', async () => {
  const opened = await openDataDirectory(directory, parseNodeId('a'), Random.fromSeed('aside'));
  for (const name of ['store', 'audit']) mkdirSync(join(directory, name));
  writeFileSync(join(directory, 'audit', 'entries'), '{}');
  await opened.setAside!();
  await opened.release();
  expect(readdirSync(join(directory, 'audit'))).toEqual(['entries']);
  expect(readdirSync(join(directory, 'damaged', 'audit'))).toEqual([]);
});

test('a release that does not read the format of the data refuses the directory, and names the one that does', async () => {
  const open = (formats?: Record<number, string>) =>
    openDataDirectory(directory, parseNodeId('a'), Random.fromSeed('format'), formats);
  await (await open()).release();
  await recordFormat(directory, parseNodeId('a'), { number: 2, release: '0.2.0' });
  await expect(open({ 1: '0.1.0' })).rejects.toMatchObject({
    code: 'invalid_config',
    hint: 'Install Engram 0.2.0 or newer.',
  });
  await (await open({ 1: '0.1.0', 2: '0.2.0' })).release();
});

test('the votes are durably set aside before the store is', async () => {
  const opened = await openDataDirectory(directory, parseNodeId('a'), Random.fromSeed('aside'));
  const names = ['cluster', 'store'];
  for (const name of names) mkdirSync(join(directory, name));
  const syncs = await watchSyncs(() => names.filter((name) => existsSync(join(directory, name))));
  await opened.setAside!();
  await opened.release();
  expect(syncs).toContainEqual(['file', names]);
  expect(syncs.slice(-4).map(([, left]) => left)).toEqual([['store'], ['store'], [], []]);
});

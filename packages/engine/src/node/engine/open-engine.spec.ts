import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { openMemories } from '@engram/memory';
import { expect, onTestFinished, test } from 'vitest';
import { openEngine } from './open-engine.js';

const library = (directory: string) => openMemories({ directory });
const node = (dataDirectory: string) =>
  openEngine({ dataDirectory, version: 'test', random: Random.fromSeed('open'), wallClockMs: Date.now });

async function directoryOf(open: typeof library | typeof node): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-open-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  await (await open(directory)).close();
  return directory;
}

test.each([
  ['openMemories', 'a node', library, node, 'invalid_options'],
  ['a node', 'openMemories', node, library, 'invalid_config'],
])('%s refuses the directory of %s, and adds nothing to it', async (_one, _other, open, owner, code) => {
  const directory = await directoryOf(owner);
  const names = readdirSync(directory);
  await expect(open(directory).then((opened) => opened.close())).rejects.toMatchObject({ code });
  expect(readdirSync(directory)).toEqual(names);
});

test('a directory that holds both stores opens as either', async () => {
  const directory = await directoryOf(node);
  cpSync(await directoryOf(library), directory, { recursive: true });
  for (const open of [library, node]) await expect((await open(directory)).close()).resolves.toBeUndefined();
});

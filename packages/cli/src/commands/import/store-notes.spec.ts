import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { httpNode } from '@engram/api/test/http-node';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

test('only a real sync removes notes, and only those that its own readable files have lost', async () => {
  const root = mkdtempSync(join(tmpdir(), 'engram-sync-'));
  const node = await httpNode();
  onTestFinished(() => node.close().then(() => rmSync(root, { recursive: true })));
  const url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  const engram = (...argv: string[]) => run([...argv, '--url', url], { env: { HOME: root } });
  const files = { tea: 'notes/a.md', rum: 'notes/b.md', gin: 'notes/c.md', ale: 'notes-old/b.md' };
  const afterImport = async (folder: string, ...flags: string[]): Promise<string> => {
    await engram('import', join(root, folder), ...flags);
    const { out } = await engram('list', '--json');
    return Object.keys(files)
      .filter((drink) => out.includes(`Ada drinks ${drink}`))
      .join();
  };
  for (const folder of ['notes', 'notes-old']) mkdirSync(join(root, folder));
  for (const [drink, file] of Object.entries(files))
    writeFileSync(join(root, file), `Ada drinks ${drink} every day.\n`);
  await afterImport('notes-old');
  await afterImport('notes');

  rmSync(join(root, files.rum));
  writeFileSync(join(root, files.gin), Uint8Array.of(0x41, 0xc3, 0x28, 0, 0, 0, 0xff));
  expect(await afterImport('notes')).toBe('tea,rum,gin,ale');
  expect(await afterImport('notes', '--sync', '--dry-run')).toBe('tea,rum,gin,ale');
  expect(await afterImport('notes', '--sync')).toBe('tea,gin,ale');
});

test('a sync gives all notes of a file the date under its title @slow', async () => {
  const root = mkdtempSync(join(tmpdir(), 'engram-sync-'));
  const node = await httpNode();
  onTestFinished(() => node.close().then(() => rmSync(root, { recursive: true })));
  const url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  const sync = async (head: string): Promise<string> => {
    writeFileSync(join(root, 'queues.md'), `# Queues\n\n${head}\n\nWe use queues.\n`);
    return (await run(['import', join(root, 'queues.md'), '--sync', '--url', url], { env: { HOME: root } })).out;
  };
  await sync('');
  await sync('Date: 2021-03-04');
  const when = '2021-03-04T00:00:00.000Z';
  expect((await node.server.inject('/api/v1/memory')).json()).toMatchObject([{ when }, { when }]);
  expect(await sync('Date: 2021-03-04')).toContain('0 stored, 2 stored before, 0 removed');
});

import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KnownPeersFile, peersMax } from './known-peers-file.js';

let directory: string;
let warned: string[];
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'engram-peer-file-'));
  warned = [];
});
afterEach(() => rm(directory, { recursive: true, force: true }));

const path = () => join(directory, 'swim-peers.json');
function fileHere(): KnownPeersFile {
  const note = (_details: object, message: string): void => void warned.push(message);
  return new KnownPeersFile(directory, { info: note, warn: note, error: note });
}

test('addresses are read as they were saved, and no other file is left behind', async () => {
  const file = fileHere();
  expect(await file.read()).toEqual([]);
  file.save(['b:2', '[::1]:3', 'a:1']);
  file.save(['b:2', 'a:1']);
  await file.flush();
  expect(await fileHere().read()).toEqual(['a:1', 'b:2']);
  expect([await readdir(directory), warned]).toEqual([['swim-peers.json'], []]);
});

test('an empty list does not replace known peers', async () => {
  const file = fileHere();
  file.save(['a:1']);
  file.save([]);
  await file.flush();
  expect(await fileHere().read()).toEqual(['a:1']);
});

test('only the first addresses up to the limit are kept', async () => {
  const file = fileHere();
  file.save(Array.from({ length: 100 }, (_, i) => `n${i}:1`));
  await file.flush();
  const read = await fileHere().read();
  expect(read).toHaveLength(peersMax);
  expect(read).toContain(`n${peersMax - 1}:1`);
});

test.each(['', '{"format":1,', 'null', '[]', '{"format":2,"peers":["a:1"]}', '{"format":1,"peers":"a:1"}'])(
  'a file with %j does not stop the node, is logged and is rewritten',
  async (text) => {
    await writeFile(path(), text);
    const file = fileHere();
    expect(await file.read()).toEqual([]);
    expect(warned).toEqual([expect.stringContaining(path())]);
    file.save(['a:1']);
    await file.flush();
    expect(await fileHere().read()).toEqual(['a:1']);
  },
);

test('invalid addresses are ignored', async () => {
  await writeFile(path(), '{"format":1,"peers":["a:1",7,"here",null,"b:99999"]}');
  expect(await fileHere().read()).toEqual(['a:1']);
});

test('a directory that cannot be written is logged and does not stop the node', async () => {
  const file = fileHere();
  await rm(directory, { recursive: true });
  file.save(['a:1']);
  await file.flush();
  expect(warned).toEqual([expect.stringContaining('cannot be written')]);
});

test('addresses whose write has failed are written at the next flush', async () => {
  const file = fileHere();
  await mkdir(`${path()}.new`);
  file.save(['a:1']);
  await file.flush();
  await rm(`${path()}.new`, { recursive: true });
  await file.flush();
  expect([await fileHere().read(), warned.length]).toEqual([['a:1'], 1]);
});

test('unchanged addresses are not written again', async () => {
  await writeFile(path(), '{"format":1,"peers":["a:1","b:2"]}\n');
  const file = fileHere();
  await file.read();
  await rm(path());
  file.save(['b:2', 'a:1']);
  await file.flush();
  await expect(readFile(path())).rejects.toThrow('ENOENT');
});

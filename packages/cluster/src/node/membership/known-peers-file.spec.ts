import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { KnownPeersFile, peersMax, withKnownPeers } from './known-peers-file.js';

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

test('unchanged addresses are not written again', async () => {
  await writeFile(path(), '{"format":1,"peers":["a:1","b:2"]}\n');
  const file = fileHere();
  await file.read();
  await rm(path());
  file.save(['b:2', 'a:1']);
  await file.flush();
  await expect(readFile(path())).rejects.toThrow('ENOENT');
});

describe('seeds with known peers', () => {
  async function all(sets: AsyncIterable<readonly string[]>): Promise<(readonly string[])[]> {
    const seen = [];
    for await (const set of sets) seen.push(set);
    return seen;
  }

  async function* saying(...sets: readonly string[][]): AsyncGenerator<readonly string[]> {
    yield* sets;
  }

  test('are the addresses from discovery and the known ones, without duplicates', async () => {
    const sets = await all(withKnownPeers(['a:1', 'b:2'], saying(['c:3', 'a:1'], []), 60_000));
    expect(sets).toEqual([
      ['c:3', 'a:1', 'b:2'],
      ['a:1', 'b:2'],
    ]);
  });

  test('are the known addresses alone if there is no discovery', async () => {
    expect(await all(withKnownPeers(['a:1'], undefined, 60_000))).toEqual([['a:1']]);
  });

  test('are the known addresses alone until discovery answers', async () => {
    let say: () => void = () => undefined;
    const said = new Promise<void>((resolve) => (say = resolve));
    async function* late(): AsyncGenerator<readonly string[]> {
      await said;
      yield ['c:3'];
    }
    const seeds = withKnownPeers(['a:1'], late(), 1);
    expect(await seeds.next()).toEqual({ done: false, value: ['a:1'] });
    say();
    expect(await seeds.next()).toEqual({ done: false, value: ['c:3', 'a:1'] });
    expect(await seeds.next()).toMatchObject({ done: true });
  });
});

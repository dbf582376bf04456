/** `engram backup` and `engram restore` against real nodes. */
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { backupServices, type BackupServicesOptions } from '@engram/api/test/backup-services';
import { httpNode, type HttpNode } from '@engram/api/test/http-node';
import { manifestText, readManifest } from '@engram/backup/copies';
import { ApiClient } from '@engram/contract/client/api-client';
import { fakeCli, run, type Ran } from '../../../test/fake-cli.js';
import { restore } from './restore.js';

let root: string;
let nodes: HttpNode[];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'engram-backup-'));
  nodes = [];
});
afterEach(async () => {
  for (const node of nodes) await node.close();
  rmSync(root, { recursive: true, force: true });
});

interface Listening extends HttpNode {
  readonly url: string;
}

async function start(options: BackupServicesOptions = {}): Promise<Listening> {
  const node = await httpNode({}, {}, backupServices({ directory: join(root, 'backups'), ...options }));
  nodes.push(node);
  await node.server.listen({ host: '127.0.0.1', port: 0 });
  return { ...node, url: `http://127.0.0.1:${(node.server.server.address() as AddressInfo).port}` };
}

const engram = (node: Listening, ...argv: string[]): Promise<Ran> => run(argv, { env: { ENGRAM_URL: node.url } });

async function fill({ engine }: HttpNode, memories: number): Promise<void> {
  await engine.storeBatch(
    Array.from({ length: memories }, (_, at) => ({
      space: parseSpaceId(`space-${at % 5}`),
      content: `${at} ${'x'.repeat(200)}`,
      tags: [],
    })),
  );
}

const memoriesOf = ({ engine }: HttpNode): number => engine.status().memories;

/** A node with a backup of several parts. */
async function withBackup(): Promise<{ readonly node: Listening; readonly id: string; readonly directory: string }> {
  const node = await start({ partBytesMax: 4_096 });
  await fill(node, 100);
  const { code, out } = await engram(node, 'backup', 'create', '--description', 'nightly');
  expect([code, out]).toEqual([0, expect.stringMatching(/^\d{8}T\d{6}Z-\w{6}: everything acknowledged before 2/)]);
  const id = out.split(':')[0]!;
  const directory = join(root, 'backups', id);
  expect(readdirSync(directory).length).toBeGreaterThan(4);
  return { node, id, directory };
}

test('a backup is made, listed, verified and pruned', async () => {
  const { node, id } = await withBackup();
  expect((await engram(node, 'backup', 'list')).out).toMatch(new RegExp(`${id} │ complete │ .* │ nightly`));
  expect(await engram(node, 'backup', 'status')).toMatchObject({ code: 0 });
  expect((await engram(node, 'backup', 'verify')).out).toMatch(/is intact: 100 memories and 0 forgotten ids/);
  const second = JSON.parse((await engram(node, 'backup', 'create', '--json')).out) as { snapshot_id: string };
  expect(await engram(node, 'backup', 'prune', '--keep', '0')).toMatchObject({ code: 2, out: '' });
  const pruned = await engram(node, 'backup', 'prune', '--keep', '1', '--older-than', '1h');
  expect(pruned.out).toMatch(/^0 backups, 0 B free again; 2 kept/);
  expect((await engram(node, 'backup', 'prune', '--keep', '1')).out).toMatch(`removed ${id}\n1 backups, `);
  expect(readdirSync(join(root, 'backups'))).toEqual([second.snapshot_id]);
});

test('a backup with a deleted space is in format 2, and none is restored where spaces were deleted', async () => {
  const { node, directory: before } = await withBackup();
  const formatOf = (directory: string): number =>
    readManifest(readFileSync(join(directory, 'manifest.json'), 'utf8'), directory).format;
  for (const space of ['space-0', 'space-1']) await node.engine.erasure.deleteSpace(parseSpaceId(space));
  await fill(node, 1);
  const after = join(root, 'backups', (await engram(node, 'backup', 'create')).out.split(':')[0]!);
  expect([formatOf(before), formatOf(after)]).toEqual([1, 2]);
  const target = await start();
  expect(await engram(target, 'restore', '--from', after)).toMatchObject({ code: 0 });
  expect(memoriesOf(target)).toBe(61);

  for (const { space } of target.engine.spaces()) await target.engine.erasure.deleteSpace(space);
  expect((await engram(target, 'restore', '--from', before)).err).toContain('Spaces were deleted here');
});

test('spaces that are deleted and created again before and during a backup are restored whole', async () => {
  const node = await start({ partBytesMax: 4_096 });
  const { engine } = node;
  const spaces = ['one', 'two', 'three', 'default'].map((name) => parseSpaceId(name));
  let lives = 0;
  /** Each life uses the same ids, with other texts, vectors, tombstones and policies. */
  const renew = async (space: (typeof spaces)[number]): Promise<void> => {
    const life = ++lives;
    if (life > spaces.length) await engine.erasure.deleteSpace(space);
    await engine.setSpacePolicy(space, { ttlMs: life * 86_400_000 });
    const embedding = new Float32Array(life).fill(1);
    const ids = Array.from({ length: 24 - life }, (_, at) => parseMemoryId(`m${at}`));
    await engine.storeBatch(
      ids.map((id) => ({ space, id, content: `${life} ${'x'.repeat(200)}`, tags: [], embedding })),
    );
    await engine.forget(space, ids[life]!);
  };
  for (const space of [...spaces, ...spaces.slice(1)]) await renew(space);
  const nextPart = engine.backup.nextPart.bind(engine.backup);
  engine.backup.nextPart = async (backup) => {
    if (lives < 11) await renew(spaces[lives % 3]!);
    return nextPart(backup);
  };
  const directory = join(root, 'backups', (await engram(node, 'backup', 'create')).out.split(':')[0]!);
  const target = await start();
  expect([lives, await engram(target, 'restore', '--from', directory)]).toMatchObject([11, { code: 0 }]);
  const contentsOf = ({ engine: of }: HttpNode) => [of.spaces(), spaces.map((space) => of.list(space, { limit: 100 }))];
  expect(contentsOf(target)).toEqual(contentsOf(node));
});

test('a restore whose ttl would empty a space warns, and stays open long enough to remove the ttl', async () => {
  const source = await start();
  source.engine.restoreWatch.isRestoring = async () => true;
  const storedAtMs = Date.now() - 7_200_000;
  for (const [name, ttlMs] of [
    ['space-0', 3_600_000],
    ['space-1', 86_400_000],
  ] as const) {
    const space = parseSpaceId(name);
    const memory = { space, id: parseMemoryId('old'), content: 'old', tags: [], confidence: 1, whenMs: 0, storedAtMs };
    await source.engine.backup.restore([{ kind: 'store', memory }]);
    await source.engine.setSpacePolicy(space, { ttlMs });
  }
  const id = (await engram(source, 'backup', 'create')).out.split(':')[0]!;
  const [from, target] = [join(root, 'backups', id), await start()];

  const client = new ApiClient({ url: target.url });
  const cli = fakeCli();
  const interrupted = { ...cli, pause: () => Promise.reject(new Error('interrupted')) };
  await expect(restore(interrupted, client, { from, timeout: 10_000 })).rejects.toThrow('interrupted');
  client.close();
  expect(cli.printed.err).toMatch(/warning: space space-0 has a ttl of .*, so 1 of its 1 memories expire/);
  expect(cli.printed.err).toContain('engram spaces set space-0 --ttl default');
  expect(cli.printed.err).not.toContain('space-1');
  expect(await target.engine.restoreWatch.isRestoring()).toBe(true);

  expect(await engram(target, 'spaces', 'set', 'space-0', '--ttl', 'default')).toMatchObject({ code: 0 });
  expect(await engram(target, 'restore', '--from', from)).toMatchObject({
    code: 0,
    err: expect.not.stringContaining('run now'),
  });
  expect(target.engine.space(parseSpaceId('space-0'))).toMatchObject({ memories: 1, policy: {} });
  expect(await target.engine.restoreWatch.isRestoring()).toBe(false);
});

test('a restore that is interrupted continues after its last complete part', async () => {
  const { directory } = await withBackup();
  const target = await start();
  class Interrupted extends ApiClient {
    left = 3;
    override restoreOperations(id: string, frames: Buffer): ReturnType<ApiClient['restoreOperations']> {
      if (this.left-- === 0) throw new Error('killed');
      return super.restoreOperations(id, frames);
    }
  }
  const client = new Interrupted({ url: target.url });
  const cli = fakeCli();
  await expect(restore(cli, client, { from: directory, timeout: 10_000 })).rejects.toThrow('killed');
  expect(target.engine.warnings.byName().get('restore')).toContain('until the restore has ended');
  expect((await engram(target, 'spaces', 'set', 'any', '--ttl', '1h')).err).toContain('could undo a change of policy');
  client.close();
  expect(cli.printed.err).toContain('run the same command again');
  expect(memoriesOf(target)).toBeGreaterThan(0);
  expect(memoriesOf(target)).toBeLessThan(100);
  const { code, err } = await engram(target, 'restore', '--from', directory);
  expect([code, err]).toEqual([0, expect.stringContaining('continues after part 3 of ')]);
  expect(memoriesOf(target)).toBe(100);
  expect(target.engine.warnings.byName().get('restore')).toBeUndefined();
});

test('a damaged backup is refused before anything is written, and the file is named', async () => {
  const { directory } = await withBackup();
  const target = await start();
  const refused = async (message: string): Promise<void> => {
    const { code, err } = await engram(target, 'restore', '--from', directory);
    expect([code, err]).toEqual([expect.any(Number), expect.stringContaining(message)]);
    expect([code === 0, memoriesOf(target)]).toEqual([false, 0]);
  };
  for (const name of readdirSync(directory)) {
    const path = join(directory, name);
    const bytes = readFileSync(path);
    for (const at of [0, Math.floor(bytes.length / 2), bytes.length - 1]) {
      const flipped = Buffer.from(bytes);
      flipped[at] = flipped[at]! ^ 1;
      writeFileSync(path, flipped);
      await refused(name === 'manifest.json' ? 'The manifest' : name);
    }
    truncateSync(path, bytes.length - 1);
    await refused(name === 'manifest.json' ? 'truncated' : name);
    renameSync(path, `${path}.away`);
    await refused(name === 'manifest.json' ? 'There is no complete backup' : `${name} of the backup`);
    writeFileSync(path, bytes);
  }
  const manifest = readManifest(readFileSync(join(directory, 'manifest.json'), 'utf8'), directory);
  writeFileSync(join(directory, 'manifest.json'), manifestText({ ...manifest, format: 99, version: '9.0.0' }));
  await refused('written by Engram 9.0.0');
});

describe('an export', () => {
  let key: string;
  beforeEach(() => {
    key = join(root, 'backup.key');
    writeFileSync(key, `${Buffer.alloc(32, 7).toString('base64')}\n`);
  });

  test('to a directory is a backup like the first, and sends nothing twice', async () => {
    const { node, id, directory } = await withBackup();
    const destination = join(root, 'elsewhere');
    const { code, out } = await engram(node, 'backup', 'export', '--destination', destination);
    expect([code, out]).toEqual([0, expect.stringContaining(`exported ${id} to ${join(destination, id)}`)]);
    for (const name of readdirSync(directory))
      expect(readFileSync(join(destination, id, name))).toEqual(readFileSync(join(directory, name)));
    const parts = readdirSync(directory).length - 1;
    rmSync(join(destination, id, 'manifest.json'));
    rmSync(join(destination, id, 'part-000002'));
    const again = await engram(node, 'backup', 'export', id, '--destination', destination);
    expect(again.err).toContain(`${parts - 1} of ${parts} parts were there already`);
    const target = await start();
    expect((await engram(target, 'restore', '--from', join(destination, id))).code).toBe(0);
    expect(memoriesOf(target)).toBe(100);
  });

  test('can be named by --snapshot, for the export and for the restore', async () => {
    const { node, id } = await withBackup();
    const place = join(root, 'named');
    expect((await engram(node, 'backup', 'export', '--snapshot', id, '--destination', place)).code).toBe(0);
    const target = await start();
    expect((await engram(target, 'restore', '--source', place, '--skip-wal', '--to', 'latest')).err).toContain(
      '--skip-wal',
    );
    expect((await engram(target, 'restore', '--snapshot', id)).err).toContain('--from');
    expect((await engram(target, 'restore', '--snapshot', id, '--source', place, '--skip-wal')).code).toBe(0);
    expect(memoriesOf(target)).toBe(100);
  });

  test('with a key can be read with that key only, and no file can take the place of another', async () => {
    const { node, id } = await withBackup();
    const copy = join(root, 'safe', id);
    const exported = await engram(node, 'backup', 'export', '--destination', join(root, 'safe'), '--key-file', key);
    expect([exported.code, exported.out]).toEqual([0, expect.stringContaining('encrypted, and read it back')]);
    for (const name of readdirSync(copy)) expect(readFileSync(join(copy, name)).includes('xxxx')).toBe(false);
    const verified = (...more: string[]): Promise<Ran> => run(['backup', 'verify', '--from', copy, ...more]);
    expect(await verified('--key-file', key)).toMatchObject({ code: 0 });
    expect((await verified()).err).toContain('is encrypted');
    const other = join(root, 'other.key');
    writeFileSync(other, Buffer.alloc(32, 8).toString('base64'));
    expect((await verified('--key-file', other)).err).toContain('the key is wrong');
    writeFileSync(other, 'too short');
    expect((await verified('--key-file', other)).err).toContain('32 bytes in Base64');
    const target = await start();
    expect((await engram(target, 'restore', '--from', copy, '--key-file', key)).code).toBe(0);
    expect(memoriesOf(target)).toBe(100);
    const [one, two] = ['part-000001', 'part-000002'].map((name) => join(copy, name)) as [string, string];
    const first = readFileSync(one);
    writeFileSync(one, readFileSync(two));
    writeFileSync(two, first);
    expect((await verified('--key-file', key)).err).toContain('part-000001');
  });

  test('of a damaged backup is refused', async () => {
    const { node, directory } = await withBackup();
    const part = readFileSync(join(directory, 'part-000002'));
    part[100] = part[100]! ^ 1;
    writeFileSync(join(directory, 'part-000002'), part);
    const { code, err } = await engram(node, 'backup', 'export', '--destination', join(root, 'elsewhere'));
    expect([code, err]).toEqual([1, expect.stringContaining('part-000002')]);
  });
});

test('a backup that its node did not finish is interrupted, useless, and removed by the next one', async () => {
  const node = await start();
  const id = '20261224T141500Z-4f2a1b';
  const { directory } = await withBackup();
  const unfinished = join(root, 'backups', id);
  renameSync(directory, unfinished);
  rmSync(join(unfinished, 'manifest.json'));
  expect(await engram(node, 'backup', 'status', id)).toMatchObject({
    code: 1,
    out: expect.stringContaining('interrupted') as string,
  });
  expect(await engram(node, 'backup', 'verify', id)).toMatchObject({ code: 2 });
  expect(await engram(node, 'restore', '--from', unfinished)).toMatchObject({ code: 2 });
  expect((await engram(node, 'backup', 'create')).code).toBe(0);
  expect(existsSync(unfinished)).toBe(false);
});

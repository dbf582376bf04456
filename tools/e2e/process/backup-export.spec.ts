/** Exports of a backup to a real S3-compatible store, by processes that are killed. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HeadObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../harness/free-ports.js';
import { missingS3, startS3, type S3Server } from '../harness/local-servers.js';
import { engramCommand, startServerProcess, type ServerProcess } from '../harness/server-process.js';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';

const root = mkdtempSync(join(tmpdir(), 'engram-backup-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function engram(environment: Readonly<Record<string, string>>, ...argv: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [...engramCommand('build'), ...argv], {
    encoding: 'utf8',
    timeout: 120_000,
    env: { ...process.env, ...environment },
  });
  return { code: status, out: stdout, err: stderr };
}

/** A node with some megabytes of memories. */
async function startFilled(name: string, environment: Readonly<Record<string, string>>): Promise<ServerProcess> {
  const node = await startServerProcess({ dataDirectory: join(root, name), environment });
  const lines = Array.from({ length: 100 }, (_, at) =>
    JSON.stringify({ id: `m${at}`, content: `${at} ${'x'.repeat(60_000)}` }),
  );
  writeFileSync(join(root, 'lines.jsonl'), lines.join('\n'));
  expect(engram({ ENGRAM_URL: node.url }, 'import', join(root, 'lines.jsonl')).code).toBe(0);
  return node;
}

describe.runIf(missingS3 === undefined)('an S3-compatible store', { meta: { skipReason: missingS3 } }, () => {
  let store: S3Server;
  beforeAll(async () => {
    store = await startS3();
  });
  afterAll(() => store?.stop());

  test('gets a whole, encrypted backup although the export is killed on the way, and a new node is restored from it', async () => {
    const backups = join(root, 'backups');
    mkdirSync(backups);
    const node = await startFilled('data', { ENGRAM_BACKUP_DIRECTORY: backups, ENGRAM_BACKUP_PART_BYTES: '1MiB' });
    const environment = { ...store.environment, ENGRAM_URL: node.url };
    expect(engram(environment, 'backup', 'create').code).toBe(0);
    const [id] = readdirSync(backups) as [string];
    const parts = readdirSync(join(backups, id)).length - 1;
    expect(parts).toBeGreaterThan(4);
    const key = join(root, 'key');
    writeFileSync(key, Buffer.alloc(32, 3).toString('base64'));
    const argv = ['backup', 'export', '--destination', 's3://backups/engram', '--key-file', key];
    const client = new S3Client({ forcePathStyle: true, ...clientOptions(store) });
    const isThere = (name: string): Promise<boolean> =>
      client.send(new HeadObjectCommand({ Bucket: 'backups', Key: `engram/${id}/${name}` })).then(
        () => true,
        () => false,
      );

    const exporting = spawn(process.execPath, [...engramCommand('build'), ...argv], {
      env: { ...process.env, ...environment },
      stdio: 'ignore',
    });
    const ended = once(exporting, 'exit');
    await expect.poll(() => isThere('part-000001'), { interval: 5, timeout: 60_000 }).toBe(true);
    exporting.kill('SIGKILL');
    await ended;
    expect(await isThere('manifest.json')).toBe(false);

    const { code, out, err } = engram(environment, ...argv);
    expect([code, out]).toEqual([0, expect.stringContaining(`exported ${id} to s3://backups/engram/${id}`)]);
    expect(err).toMatch(new RegExp(`\\d+ of ${parts} parts were there already`));
    const all = 's3://backups/all';
    for (const copied of [1, 0])
      expect(engram(environment, 'backup', 'sync', '--from', backups, '--destination', all)).toMatchObject({
        code: 0,
        out: `copied ${copied} backups and 0 parts of the archive to ${all}\n`,
      });
    const drilled = engram(store.environment, 'backup', 'drill', '--from', all, '--to', 'latest', '--scratch', root);
    expect([drilled.code, drilled.out], drilled.err).toEqual([0, expect.stringContaining('100 memories')]);
    await node.kill('SIGTERM');

    const target = await startServerProcess({ dataDirectory: join(root, 'restored') });
    const from = ['--from', `s3://backups/engram/${id}`, '--key-file', key];
    expect(engram({ ...store.environment, ENGRAM_URL: target.url }, 'restore', ...from)).toMatchObject({ code: 0 });
    const file = join(root, 'export.jsonl');
    expect(engram({ ENGRAM_URL: target.url }, 'export', '--output', file).code).toBe(0);
    expect(readFileSync(file, 'utf8').trim().split('\n').length).toBe(100);
    await target.kill('SIGTERM');
  });

  test('that does not answer, or refuses the key, is named', async () => {
    const destination = [
      '--destination',
      's3://backups/other',
      '--from',
      join(root, 'backups', readdirSync(join(root, 'backups'))[0]!),
    ];
    const refused = engram(
      { ...store.environment, AWS_SECRET_ACCESS_KEY: 'another' },
      'backup',
      'export',
      ...destination,
    );
    expect([refused.code, refused.err]).toEqual([1, expect.stringContaining('s3://backups/other')]);
    const [unusedPort] = await freePorts(1);
    const nowhere = {
      ...store.environment,
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${unusedPort}`,
      AWS_MAX_ATTEMPTS: '1',
    };
    expect(engram(nowhere, 'backup', 'export', ...destination).err).toContain('AWS_ENDPOINT_URL_S3');
  });
});

function clientOptions({ environment }: S3Server) {
  return {
    region: environment['AWS_REGION']!,
    endpoint: environment['AWS_ENDPOINT_URL_S3']!,
    credentials: {
      accessKeyId: environment['AWS_ACCESS_KEY_ID']!,
      secretAccessKey: environment['AWS_SECRET_ACCESS_KEY']!,
    },
  };
}

test.runIf(missingSmallDisk === undefined)(
  'a full disk of backups is reported, and the node is not affected',
  { meta: { skipReason: missingSmallDisk } },
  async () => {
    const disk = new SmallDisk(4);
    const node = await startFilled('beside', { ENGRAM_BACKUP_DIRECTORY: join(disk.directory, 'backups') });
    try {
      const environment = { ENGRAM_URL: node.url };
      const { code, err } = engram(environment, 'backup', 'create');
      expect([code, err]).toEqual([1, expect.stringMatching(/The disk of the backups in .* is full/)]);
      expect(engram(environment, 'backup', 'status').code).toBe(1);
      expect(engram(environment, 'status').code).toBe(0);
      expect(readdirSync(join(disk.directory, 'backups', readdirSync(join(disk.directory, 'backups'))[0]!))).toEqual([
        'started.json',
      ]);
    } finally {
      await node.kill('SIGTERM');
      disk.remove();
    }
  },
);

/** A small server imitates what a real store cannot be made to do. tools/e2e/process/backup-export.spec.ts uses a real one. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listS3, openS3Place } from './s3-place.js';
import { connectBucket } from './s3-bucket.js';
import { openShelf } from './backup-shelf.js';
import { manifestName } from './manifest.js';
import { idAt } from '../test/backup-fixtures.js';

/** Points the SDK at a server on loopback, by a variable or by a profile, and at nothing else. */
async function serve(listener: RequestListener, by: 'variable' | 'profile' = 'variable'): Promise<void> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = `http://localhost:${(server.address() as AddressInfo).port}`;
  const home = mkdtempSync(join(tmpdir(), 'engram-s3-'));
  writeFileSync(join(home, 'config'), `[default]\nendpoint_url = ${endpoint}\n`);
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  const environment = {
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'dummy',
    AWS_SECRET_ACCESS_KEY: 'dummy',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_MAX_ATTEMPTS: '1',
    AWS_CONFIG_FILE: join(home, 'config'),
    AWS_SHARED_CREDENTIALS_FILE: join(home, 'credentials'),
    ...(by === 'variable' && { AWS_ENDPOINT_URL_S3: endpoint }),
  };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close().closeAllConnections();
    rmSync(home, { recursive: true });
  });
}

/** A bucket `backups` with Object Lock, which takes no upload without a matching checksum. */
function lockedBucket(objects: Map<string, string>): RequestListener {
  const listed = (prefix: string) =>
    [...objects.keys()].filter((key) => key.startsWith(prefix)).map((key) => `<Contents><Key>${key}</Key></Contents>`);
  const respond = (request: IncomingMessage, body: Buffer): [number, string] => {
    const { pathname, searchParams } = new URL(request.url!, 'http://store');
    if (!pathname.startsWith('/backups/')) return [404, '<Error><Code>NoSuchBucket</Code></Error>'];
    const key = decodeURIComponent(pathname.slice('/backups/'.length));
    if (key === '')
      return [200, `<ListBucketResult>${listed(searchParams.get('prefix')!).join('')}</ListBucketResult>`];
    if (request.method !== 'PUT') return objects.has(key) ? [200, objects.get(key)!] : [404, ''];
    if (request.headers['content-md5'] !== createHash('md5').update(body).digest('base64')) return [400, ''];
    objects.set(key, body.toString());
    return [200, ''];
  };
  return (request, response) =>
    void buffer(request).then((body) => {
      const [status, text] = respond(request, body);
      response.writeHead(status, { 'content-length': Buffer.byteLength(text) }).end(text);
    });
}

test.each(['variable', 'profile'] as const)(
  'an upload to the endpoint in a %s carries a checksum @slow',
  async (by) => {
    const objects = new Map<string, string>();
    await serve(lockedBucket(objects), by);
    await (await openS3Place('s3://backups/engram/1')).write('part', Buffer.from('memories'));
    expect([...objects]).toEqual([['engram/1/part', 'memories']]);
  },
);

test.each(['team a/büro', '100%', 'a%20b', 'what?', 'no#1', 'a+b'])(
  'the prefix %s is kept as it is @slow',
  async (prefix) => {
    const objects = new Map<string, string>();
    await serve(lockedBucket(objects));
    await (await openS3Place(`s3://backups/${prefix}/1`)).write('part', Buffer.from('memories'));
    expect([...objects.keys()]).toEqual([`${prefix}/1/part`]);
    expect(await listS3(`s3://backups/${prefix}`, ':')).toEqual(['1/part']);
  },
);

test('a backup under the percent-encoded prefix is listed and read beside the others', async () => {
  await serve(lockedBucket(new Map(Object.entries({ 'team%20a/1/part': 'older', 'team a/2/part': 'newer' }))));
  expect((await listS3('s3://backups/team a', ':')).toSorted()).toEqual(['1/part', '2/part']);
  const place = await openS3Place('s3://backups/team a/1');
  expect([await place.size('part'), String(await place.read('part', 0))]).toEqual([5, 'older']);
  await expect(place.read('other', 0)).rejects.toMatchObject({ code: 'ENOENT' });
});

test.each(['s3://', 's3://backups', 's3://backups//', 's3://my backups/engram'])('%s is refused', (location) =>
  expect(openS3Place(location)).rejects.toMatchObject({ code: 'invalid_argument' }),
);

test('a missing bucket is not taken for a missing file', async () => {
  await serve(lockedBucket(new Map()));
  await expect((await openS3Place('s3://other/1')).read('part', 0)).rejects.toThrow('HTTP 404, NoSuchBucket');
});

test.each([
  [403, 's3:ListBucket'],
  [301, 'another region'],
])('status %i without a body is named, with its remedy', async (status, remedy) => {
  await serve((_, response) => response.writeHead(status).end());
  await expect((await openS3Place('s3://backups/1')).size('part')).rejects.toMatchObject({
    message: expect.stringContaining(`s3://backups/1/part: HTTP ${status}`),
    hint: expect.stringContaining(remedy),
  });
});

test.each<[string, RequestListener]>([
  ['never responds', () => undefined],
  ['stalls in the middle of a body', (_, response) => response.writeHead(200, { 'content-length': 9 }).write('<a')],
  [
    'trickles for ever',
    (_, response) => {
      const drip = setInterval(() => response.write(' '), 20);
      response.on('close', () => clearInterval(drip));
    },
  ],
])('a store that %s ends a read, an upload and a list', async (_, listener) => {
  await serve(listener);
  const place = await openS3Place('s3://backups/1', 50);
  const calls = [place.read('part', 0), place.write('part', Buffer.from('x')), listS3('s3://backups/1', ':', 50)];
  await Promise.all(calls.map((call) => expect(call).rejects.toThrow('did not respond in time')));
});

test('a prefix is taken literally, and has an encoded form unless a URL would cut it', async () => {
  await serve(lockedBucket(new Map()));
  for (const [prefix, encodedPrefix] of [['büro', 'b%C3%BCro'], ['100%'], ['a%20b+c'], ['so what?'], ['no#1']]) {
    const bucket = await connectBucket(`s3://backups/${prefix}`);
    expect([bucket.prefix, bucket.encodedPrefix]).toEqual([prefix, encodedPrefix]);
  }
});

test('a shelf lists its complete backups over several pages, and stops before the archive', async () => {
  const pages = [
    [],
    [`${idAt(1)}/${manifestName}`, `${idAt(2)}/part`],
    ['archive/until'],
    [`${idAt(3)}/${manifestName}`],
  ];
  await serve((request, response) => {
    const at = Number(/continuation-token=(\d)/.exec(request.url!)?.[1] ?? 0);
    const keys = pages[at]!.map((name) => `<Contents><Key>engram/${name}</Key></Contents>`).join('');
    const next = at < 3 ? `<NextContinuationToken>${at + 1}</NextContinuationToken>` : '';
    response.end(`<ListBucketResult>${keys}${next}</ListBucketResult>`);
  });
  expect(await openShelf('s3://backups/engram', undefined).ids('backups')).toEqual([idAt(1)]);
});

test('an upload fails if the store has kept only a part', async () => {
  await serve((_, response) => response.writeHead(200, { 'content-length': 0 }).end());
  await expect((await openS3Place('s3://backups/1')).write('part', Buffer.from('tea'))).rejects.toThrow(
    'took 3 bytes of part and has 0',
  );
});

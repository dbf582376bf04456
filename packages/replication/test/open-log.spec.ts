import { AsyncLocalStorage } from 'node:async_hooks';
import { EventEmitter, getEventListeners } from 'node:events';
import { appendFile, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { openWriteAheadLog, type DurableLog } from '../src/index.js';
import { Connection } from '../src/node/log/connection.js';
import { LogHandle } from '../src/node/log/log-handle.js';
import { settingsOf } from '../src/node/log/settings.js';
import { SimulatedFileSystem } from '../src/testing/simulated-file-system.js';
import { systemError } from '../src/testing/system-error.js';
import { addresses, keyOf, open, take } from './open-logs.js';
import { temporaryDirectory } from './temporary-directory.js';

const peers = { a: '127.0.0.1:1', b: '127.0.0.1:2' };

async function openInMemory(files: SimulatedFileSystem): Promise<DurableLog> {
  const settings = settingsOf({ directory: '/log' });
  const wal = { segmentBytesMax: 8_192, groupBytesMax: 4_096, entryBytesMax: 2_048, layOutBytes: 0 };
  const tuning = { ...settings.tuning, wal: { ...wal, fullProbeMs: 5, fullProbeBytes: 2_048 } };
  const log = await LogHandle.open({ ...settings, files, tuning });
  onTestFinished(() => log.close());
  return log;
}

test('a reader continues after its cursor when the log is opened again, whatever the bytes are', async () => {
  const directory = await temporaryDirectory();
  const log = await open({ directory });
  const likeProtocol = Uint8Array.of(0xc1, 1, 0);
  await log.saveCursor('mailer', await log.append('one'));
  const appended = Promise.all([log.append(likeProtocol), log.append('')]);
  likeProtocol.fill(0);
  await log.close();

  const again = await open({ directory });

  expect(await appended).toEqual([2, 3]);
  expect(await take(again, 2, again.cursor('mailer') + 1)).toEqual(['\xc1\x01\x00', '']);
  await expect(log.append('late')).rejects.toMatchObject({ code: 'shutting_down' });
});

test('a waiting reader opens no file, keeps its context, and ends by its signal or with the log', async () => {
  const files = new SimulatedFileSystem();
  const log = await openInMemory(files);
  files.openForReading = () => Promise.reject(new Error('a file was read'));
  const [tenant, stop] = [new AsyncLocalStorage<string>(), new AbortController()];
  onTestFinished(() => tenant.disable());
  const read = tenant.run('reader', async () => [await take(log, 1), tenant.getStore()]);
  const [aborted, closed] = [log.follow(2, { signal: stop.signal }).next(), log.follow(2).next()];

  await tenant.run('writer', () => log.append('one'));
  stop.abort(new Error('enough'));

  await expect(aborted).rejects.toThrow('enough');
  expect(await read).toEqual([['one'], 'reader']);
  expect(getEventListeners(stop.signal, 'abort')).toEqual([]);
  await log.close();
  expect((await closed).done).toBe(true);
});

test('return and throw end a reader whose next waits', async () => {
  const log = await openInMemory(new SimulatedFileSystem());
  const { signal } = new AbortController();
  const [returned, thrown] = [log.follow(1, { signal }), log.follow()];
  const waiting = [returned.next(), thrown.next()];

  expect((await returned.return!()).done).toBe(true);
  await expect(thrown.throw!(new Error('enough'))).rejects.toThrow('enough');

  expect(await Promise.all(waiting)).toEqual([{ done: true }, { done: true }]);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test('a trim stops at a cursor, and frees a full disk', async () => {
  const files = new SimulatedFileSystem();
  const log = await openInMemory(files);
  for (let at = 1; at <= 30; at++) await log.append(`${at}`.padEnd(1_000));
  files.sizeBytes = 1e6;
  files.sizeBytes -= files.freeBytes;
  await expect(log.append('more')).rejects.toMatchObject({ code: 'disk_full' });

  await log.saveCursor('slow', 20);

  expect(await log.trim(30)).toBe(21);
  await expect(take(log, 1, 20)).rejects.toThrow('entry 20 was trimmed; the oldest entry is 21');
  await expect.poll(() => log.append('more')).toBe(31);
  await log.deleteCursor('slow');
  const trimmed = log.trim(99);
  for (let turn = 0; turn < 100 && log.status().first < 32; turn++) await Promise.resolve();
  await log.close();
  expect(await trimmed).toBe(32);
  const again = await openInMemory(files);
  expect(await again.append('next')).toBe(32);
  expect(await take(again, 1, again.cursor('new') + 1)).toEqual(['next']);
});

test('a failed disk stops appends and readers', async () => {
  const files = new SimulatedFileSystem();
  const log = await openInMemory(files);
  await log.append('one');
  const reader = take(log, 2).catch((error: unknown) => error);

  files.fails = true;

  await expect(log.append('two')).rejects.toMatchObject({ code: 'log_failed', details: { indeterminate: true } });
  expect(await reader).toMatchObject({ code: 'log_failed' });
  expect(log.status().problem).toContain('EIO');
});

test.each([
  ['saveCursor', (log) => log.saveCursor('mailer', 1)],
  ['deleteCursor', (log) => log.deleteCursor('mailer')],
  ['trim', (log) => log.trim(1)],
])('%s reports an earlier failure of the disk, although that works again', async (_, call) => {
  const files = new SimulatedFileSystem();
  const log = await openInMemory(files);
  await log.append('one');
  files.fails = true;
  await log.append('two').catch(() => undefined);
  files.fails = false;

  await expect(call(log)).rejects.toMatchObject({ code: 'log_failed' });
});

test('a directory that is in use, damaged or of another kind is refused', async () => {
  const [directory, plain] = [await temporaryDirectory(), await temporaryDirectory()];
  await (await openWriteAheadLog({ directory: plain })).close();
  const log = await open({ directory });
  await log.append('one');

  await expect(open({ directory: plain })).rejects.toThrow('only openWriteAheadLog');
  await expect(open({ directory })).rejects.toMatchObject({ code: 'data_directory_locked' });
  await log.close();
  await appendFile(join(directory, 'state'), ' ');
  await expect(open({ directory })).rejects.toThrow('does not match its checksum');
  await rm(join(directory, 'state'));
  await expect(open({ directory })).rejects.toThrow('its file state is missing');
});

test('wrong options and arguments are named', async () => {
  const settings = (options: object) => () => settingsOf({ directory: 'log', name: 'a', peers, ...options });
  const log = await openInMemory(new SimulatedFileSystem());

  expect(settings({ listen: '0.0.0.0:1' })).toThrow('option key is needed');
  expect(settings({ peers: { ...peers, c: 'c.invalid:1' } })).toThrow('option key is needed');
  expect(settings({ key: 'short' })).toThrow('32 random bytes');
  expect(settings({ name: 'c' })).toThrow('must be one of a, b');
  expect(settings({ peers: undefined })).toThrow('needs the option peers');
  expect(settings({ peer: 1 })).toThrow('did you mean peers?');
  expect(() => log.follow(NaN)).toThrow('follow takes a position');
  await expect(log.append({} as never)).rejects.toThrow('bytes or a string');
  await expect(log.append('x', { ack: 'most' as never })).rejects.toThrow('option ack');
  await expect(log.saveCursor('mailer', 1)).rejects.toThrow('a committed position');
});

test.for([
  [{ key: keyOf(2) }, 'the same key'],
  [{ key: undefined }, 'the same key'],
  [{ primary: 'b' }, 'its option primary is'],
] as const)('replicas that differ in %o do not join, and say why', async ([difference, why]) => {
  const shared = { peers: await addresses('a', 'b'), key: keyOf(1) };
  const logs = [await open({ ...shared, name: 'a' }), await open({ ...shared, name: 'b', ...difference })];

  for (const log of logs)
    await expect
      .poll(() => log.status())
      .toMatchObject({ role: 'joining', peers: [{ problem: expect.stringContaining(why) }] });
});

test('replicas with the same key join', async () => {
  const shared = { peers: await addresses('a', 'b'), key: keyOf(1) };
  const logs = [await open({ ...shared, name: 'a' }), await open({ ...shared, name: 'b' })];
  await expect.poll(() => logs.map((log) => log.status().role)).toEqual(['primary', 'follower']);
});

test('a request of an unknown kind gets a refusal, and its connection takes the next request', async () => {
  const peers = await addresses('a', 'b');
  await open({ peers, name: 'a' });
  const connection = new Connection(connect(Number(peers.a.split(':')[1]), '127.0.0.1'), new Set());
  onTestFinished(() => connection.close());
  const ask = (kind) =>
    new Promise((resolve, reject) => {
      connection.receiver = { message: (bytes) => resolve(JSON.parse(bytes)), closed: reject };
      const greeting = { versions: { min: 3, max: 4 }, from: 'b', to: 'a', replicas: 'a, b' };
      connection.send(Buffer.from(JSON.stringify({ kind, ...greeting })));
    });
  const told = { versions: { min: 2, max: 3 }, entryBytesMax: 1024 * 1024 };
  expect(await ask('invented')).toMatchObject({ refused: 'it does not know the request invented', ...told });
  expect(await ask('report')).toMatchObject({ report: { id: 'a' }, ...told });
});

test('a connection whose first message is too long is closed before it is buffered', () => {
  const [socket, connections] = [Object.assign(new EventEmitter(), { destroy() {} }), new Set<Connection>()];
  const connection = new Connection(socket as never, connections);
  socket.emit('data', Buffer.of(0, 1, 0, 0));
  expect(connections.has(connection)).toBe(false);
});

async function withManySegments() {
  const files = new SimulatedFileSystem();
  const log = await openInMemory(files);
  for (let at = 1; at <= 30; at++) await log.append(`${at}`.padEnd(1_000));
  return { files, log, afterPowerCut: () => files.afterPowerCut(Random.fromSeed(1)) };
}

test('a trim outlasts a power cut, and no cursor can be saved before it', async () => {
  const { log, afterPowerCut } = await withManySegments();
  await log.trim(20);
  const again = await openInMemory(afterPowerCut());
  expect(again.status()).toMatchObject({ first: 21, last: 30 });
  await expect(again.saveCursor('late', 19)).rejects.toThrow('from 20 to 30');
});

test.each(['rename', 'remove'])(
  'a trim that fails at a %s leaves a log that opens, and can be repeated',
  async (step) => {
    const { files, log, afterPowerCut } = await withManySegments();
    files[step] = () => Promise.reject(systemError('EACCES'));
    await expect(log.trim(20)).rejects.toThrow('EACCES');
    delete files[step];

    expect(await take(await openInMemory(afterPowerCut()), 10, 21)).toHaveLength(10);
    expect(await log.trim(20)).toBe(21);
    expect((await openInMemory(afterPowerCut())).status()).toMatchObject({ first: 21, last: 30 });
  },
);

test('a log that has lost its oldest segment, or an end that was durable, is refused', async () => {
  const { log, afterPowerCut } = await withManySegments();
  await log.saveCursor('reader', 30);
  const [withoutOldest, withoutEnd] = [afterPowerCut(), afterPowerCut()];
  const directory = join('/log', 'segments');
  const segments = (await withoutEnd.list(directory))
    .filter((name) => name.endsWith('.wal'))
    .toSorted()
    .map((name) => join(directory, name));
  await withoutOldest.remove(segments[0]!);
  const { length } = await withoutEnd.readWhole(segments.at(-1)!);
  await (await withoutEnd.openForWriting(segments.at(-1)!)).truncate(length - 500);
  for (const files of [withoutOldest, withoutEnd])
    await expect(openInMemory(files)).rejects.toMatchObject({ code: 'log_damaged' });
});

test('a log that has lost its whole directory of segments is refused', async () => {
  const files = (await withManySegments()).afterPowerCut();
  const directory = join('/log', 'segments');
  for (const name of await files.list(directory)) await files.remove(join(directory, name));
  await expect(openInMemory(files)).rejects.toThrow('are missing');
});

test('a cursor that is saved while another one is written outlasts a power cut', async () => {
  const { files, log, afterPowerCut } = await withManySegments();
  const rename = files.rename.bind(files);
  let second: Promise<void> | undefined;
  files.rename = (from, to) => {
    second ??= log.saveCursor('second', 2);
    return rename(from, to);
  };
  await log.saveCursor('first', 1);
  await second;
  expect((await openInMemory(afterPowerCut())).cursor('second')).toBe(2);
});

test('a log of a later format is refused', async () => {
  const files = new SimulatedFileSystem();
  await (await openInMemory(files)).close();
  await (await files.openForWriting('/log/state')).write(Buffer.from('engram-log 9'), 0);
  await expect(openInMemory(files)).rejects.toThrow('has format 9');
});

test('a trim, a deletion or a close with a misspelt option changes nothing', async () => {
  const log = await open();
  await log.saveCursor('mailer', await log.append('one'));
  await expect(log.trim(1, { dryRun: true })).rejects.toThrow('option dryRun is unknown to trim');
  await expect(log.deleteCursor('mailer', { singal: undefined })).rejects.toThrow('did you mean signal?');
  await expect(log.close({ force: true })).rejects.toThrow('option force is unknown to close');
  expect(log.status()).toMatchObject({ first: 1, cursors: [{ name: 'mailer', position: 1 }] });
  expect(await log.append('two')).toBe(2);
});

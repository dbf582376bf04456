import { EventEmitter, once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { lockedFileAt } from '@engram/kernel/internal/node';
import { expect, onTestFinished, test } from 'vitest';
import { freeAddress, key, opened, scratch } from '../../../test/open/support.js';
import { connectLocal } from '../local-socket.js';
import { settingsOf } from '../options.js';
import { run } from './thread-main.js';

/** Runs the program of the thread on this one, and resolves when its node has started or ended. */
async function started(options, source) {
  const [directory, posted] = [options.directory ?? (await scratch()), []];
  const port = Object.assign(new EventEmitter(), {
    postMessage(message) {
      const { kind, id } = message;
      posted.push(message);
      if (kind === 'source')
        queueMicrotask(() => port.emit('message', { kind, id, result: { endpoints: [options.listen] } }));
      else if (kind !== 'log') port.emit('settled');
    },
  });
  const [walPath, settings] = [join(directory, 'wal'), settingsOf({ partitions: 1, key, directory, ...options })];
  await mkdir(walPath);
  await writeFile(join(directory, 'engram.lock'), '');
  const lock = lockedFileAt(join(directory, 'engram.lock'));
  const ended = run(port, { id: 'a', walPath, lock, fittingBytes: 2 ** 28, settings, source });
  const stop = () => (port.emit('message', { kind: 'stop' }), ended);
  onTestFinished(stop);
  await once(port, 'settled');
  return { directory, posted, stop };
}

test('a node serves its directory within its bound, passes its log on, and leaves no socket', async () => {
  const { directory, posted, stop } = await started({ storeBytesMax: 2 ** 20 });
  const cluster = opened({ directory, partitions: 1 });
  const set = (name) =>
    cluster
      .store()
      .set(name, 'x'.repeat(800_000))
      .catch(({ code }) => code);
  expect([await set('a'), await set('b')]).toEqual([true, 'capacity_exhausted']);
  await cluster.close().then(stop);
  expect(posted).toContainEqual(
    expect.objectContaining({ level: 'warn', message: expect.stringContaining('nearly full') }),
  );
  expect([posted.at(-1), await connectLocal(directory)]).toEqual([
    { kind: 'ended', end: { kind: 'stopped' } },
    undefined,
  ]);
});

test('a node calls the source of its application', async () => {
  const { posted, stop } = await started(
    { peers: { lookUp() {} }, listen: await freeAddress(), expect: 1 },
    { name: 'own', refreshMs: 1_000, timeoutMs: 60_000 },
  );
  const methods = () => new Set(posted.flatMap(({ call }) => call?.method ?? []));
  await expect.poll(methods, { interval: 5 }).toEqual(new Set(['register', 'lookUp']));
  await stop();
  expect(methods()).toContain('deregister');
});

test('a node that cannot make its socket ends, and frees its port @slow', async () => {
  const [directory, peers] = [await scratch(), await freeAddress()];
  await writeFile(join(directory, 'local'), '');
  expect((await started({ directory, peers })).posted.at(-1)).toMatchObject({
    kind: 'start-failed',
    error: { code: 'invalid_config' },
  });
  expect((await started({ peers })).posted).toContainEqual({ kind: 'started' });
});

test('a node takes the first entry of its peers that is free', async () => {
  const taken = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void taken.close());
  await once(taken, 'listening');
  const address = await freeAddress();
  const { directory } = await started({ peers: [`127.0.0.1:${taken.address().port}`, address] });
  expect(await opened({ directory }).ask({ method: 'status' })).toMatchObject({ members: [{ address }] });
});

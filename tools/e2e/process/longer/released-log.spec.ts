/** Replicas of a log of the releases 0.6.0 and 0.7.0 among those of today. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/replication';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';

function load(commit: string): Promise<typeof today> {
  return import(pathToFileURL(join(buildRelease(commit), 'packages/replication/dist/index.js')).href);
}

const released = await load('c714e0d3');
const release7 = await load('78e55136');
const soon = { timeout: 20_000 };

type Name = 'a' | 'b' | 'c';

/** Three replicas of the release. `a` is the primary, and all have the entry `old`. */
async function releasedLog(release = released) {
  const root = mkdtempSync(join(tmpdir(), 'engram-released-log-'));
  const [a, b, c] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const logs = {} as Record<Name, today.DurableLog>;
  const restart = async (id: Name, { openLog }: typeof today, more: Partial<today.DurableLogOptions> = {}) => {
    await logs[id]?.close();
    logs[id] = await openLog({ directory: join(root, id), id, replicas: { a: a!, b: b!, c: c! }, ...more });
  };
  onTestFinished(async () => {
    await Promise.all(Object.values(logs).map((log) => log.close()));
    rmSync(root, { recursive: true, force: true });
  });
  for (const id of ['a', 'b', 'c'] as const) await restart(id, release);
  await expect.poll(() => logs.a.status().role, soon).toBe('primary');
  await logs.a.append('old');
  const settle = () =>
    expect.poll(() => Object.values(logs).every((log) => log.status().primary !== undefined), soon).toBe(true);
  return { root, logs, restart, settle };
}

async function take(log: today.DurableLog, count: number): Promise<string[]> {
  const texts: string[] = [];
  for await (const { bytes } of log.follow()) if (texts.push(bytes.toString()) === count) break;
  return texts;
}

test('beside a released replica, entries keep their form, and new calls say what they wait for', async () => {
  const { logs, restart, settle } = await releasedLog();
  for (const id of ['a', 'b'] as const) await restart(id, today);
  await settle();
  await logs.a.append('mixed');

  expect(await take(logs.c, 2)).toEqual(['old', 'mixed']);
  await expect(logs.a.append(['x', 'y'])).rejects.toThrow('an earlier one runs on c');
  await expect(logs.b.append('x')).rejects.toMatchObject({ code: 'not_primary', details: { primary: 'a' } });

  await restart('a', released);
  expect(await take(logs.a, 2)).toEqual(['old', 'mixed']);
});

test('a replica with autoPromote takes over from a released primary, with the vote of a released follower', async () => {
  const { logs, restart, settle } = await releasedLog();
  await restart('c', today, { autoPromote: true });
  await settle();
  await logs.a.close();

  await expect.poll(() => logs.c.status().role, soon).toBe('primary');
  await logs.c.append('promoted');
  expect(await take(logs.b, 2)).toEqual(['old', 'promoted']);
});

test('once all replicas are upgraded, they use format 3, which the release neither opens nor joins', async () => {
  const { root, logs, restart } = await releasedLog();
  for (const id of ['b', 'a', 'c'] as const) await restart(id, today);
  await expect.poll(() => logs.c.append(['x', 'y']), soon).toHaveLength(2);
  expect(await take(logs.b, 3)).toEqual(['old', 'x', 'y']);

  await expect(restart('b', released)).rejects.toThrow('has format 3, and this release reads 2');

  await restart('b', released, { directory: join(root, 'empty') });
  await expect.poll(() => logs.b.status().peers[0]!.problem, soon).toContain('needs release 0.7.0');
  expect(logs.b.status()).toMatchObject({ role: 'joining', last: 0 });
});

test('a program of 0.6.0 gets its rules back on directories of 0.7.0, and keeps its entries from a trim of 0.7.0', async () => {
  const { logs, restart, settle } = await releasedLog(release7);
  await logs.a.append('mixed', { ack: 'all' });
  await restart('c', today);
  await settle();
  await logs.b.trim(1);
  await expect.poll(() => logs.a.status().first, soon).toBe(2);
  await logs.a.append('later', { ack: 'all' });

  expect(await take(logs.c, 3)).toEqual(['old', 'mixed', 'later']);
  await expect(logs.c.append('x')).rejects.toMatchObject({ code: 'not_primary', details: { primary: 'a' } });
  expect(await logs.c.trim(2)).toBe(3);
  expect(logs.a.status().first).toBe(2);
});

test('a program of 0.7.0 reads, forwards and trims beside that release, and can go back to it', async () => {
  const { logs, restart, settle } = await releasedLog(release7);
  await restart('b', today, { name: 'b' });
  await settle();
  for (const text of ['one', 'two', 'three']) {
    const position = await logs.b.append(text);
    for (const log of [logs.b, logs.c]) expect((await log.read(position).next()).value.position).toBe(position);
  }
  await logs.b.trim(1);
  await expect.poll(() => Object.values(logs).map((log) => log.status().first), soon).toEqual([2, 2, 2]);

  await restart('b', release7);
  expect(await take(logs.b, 3)).toEqual(['one', 'two', 'three']);
});

test('the release opens a log without replicas until it has a list', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-released-log-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const use = async <Result>({ openLog }: typeof today, call: (log: today.DurableLog) => Promise<Result>) => {
    const log = await openLog({ directory });
    return call(log).finally(() => log.close());
  };
  await use(today, (log) => log.append('single'));
  expect(await use(released, (log) => take(log, 1))).toEqual(['single']);

  await use(today, (log) => log.append(['x', 'y']));
  await expect(released.openLog({ directory })).rejects.toThrow('has format 3');
});

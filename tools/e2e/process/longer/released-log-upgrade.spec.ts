/** An operator takes logs of the last release to today's code. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/replication';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

const soon = { timeout: 20_000 };

async function setUp() {
  const entry = join(buildRelease(lastRelease), 'packages/replication/dist/index.js');
  const released = (await import(pathToFileURL(entry).href)) as typeof today;
  const directory = mkdtempSync(join(tmpdir(), 'engram-log-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  const ports = await freePorts(3);
  const peers = Object.fromEntries([...'abc'].map((name, at) => [name, `127.0.0.1:${ports[at]}`]));
  const key = randomBytes(32).toString('base64');
  async function open(code: 'released' | 'today', name: string, isAlone = false): Promise<today.DurableLog> {
    const options = { directory: join(directory, name), ...(!isAlone && { name, peers, key }) };
    const log = await (code === 'released' ? released : today).openLog(options);
    onTestFinished(() => log.close());
    return log;
  }
  return { open, directory };
}

async function entriesOf(log: today.DurableLog): Promise<string[]> {
  const entries: string[] = [];
  for await (const { position, bytes } of log.read()) entries.push(`${position} ${bytes}`);
  return entries;
}

test('replicas are upgraded one at a time under appends, and can go back', async () => {
  const { open } = await setUp();
  const logs = { a: await open('released', 'a'), b: await open('released', 'b'), c: await open('released', 'c') };
  const acknowledged: string[] = [];
  let isWriting = true;
  onTestFinished(() => void (isWriting = false));
  async function keepAppending(): Promise<void> {
    for (let number = 1; isWriting; number++) {
      const primary = Object.values(logs).find((log) => log.status().role === 'primary');
      const position = await primary?.append(`entry ${number}`).catch(() => undefined);
      if (position !== undefined) acknowledged.push(`${position} entry ${number}`);
      await sleep(5);
    }
  }
  async function restart(name: keyof typeof logs, code: 'released' | 'today'): Promise<void> {
    await logs[name].close();
    logs[name] = await open(code, name);
    const goal = acknowledged.length + 10;
    await expect.poll(() => acknowledged.length, soon).toBeGreaterThan(goal);
    await expect.poll(() => logs[name].status().committed, soon).toBeGreaterThan(goal);
  }
  const writer = keepAppending();
  await expect.poll(() => logs.b.status().committed, soon).toBeGreaterThan(10);
  await logs.b.saveCursor('mailer', 7);

  await restart('b', 'today');
  await restart('a', 'today');
  await restart('a', 'released');
  await restart('c', 'today');
  await restart('a', 'today');
  isWriting = false;
  await writer;
  const positions = await logs.c.append(['one', 'two']);
  acknowledged.push(`${positions[0]} one`, `${positions[1]} two`);

  const entries = await entriesOf(logs.a);
  expect(entries.filter((entry) => acknowledged.includes(entry))).toEqual(acknowledged);
  expect(await entriesOf(logs.b)).toEqual(entries);
  expect(await entriesOf(logs.c)).toEqual(entries);
  expect(logs.b.cursor('mailer')).toBe(7);
});

test('a single log of format 2 grows to three replicas with its positions, and its consumer goes on', async () => {
  const { open, directory } = await setUp();
  const single = await open('released', 'b', true);
  for (const text of ['one', 'two', 'three']) await single.append(text);
  await single.saveCursor('mailer', 2);
  await single.trim(1);
  await single.close();
  expect(readFileSync(join(directory, 'b/state'), 'utf8')).toMatch(/^engram-log 2 /);

  const [a, b, c] = await Promise.all([open('today', 'a'), open('today', 'b'), open('today', 'c')]);
  const position = await a.append('four');
  const mailed: string[] = [];
  void b.consume('mailer', ({ bytes }) => void mailed.push(`${bytes}`));

  await expect.poll(() => mailed, soon).toEqual(['three', 'four']);
  expect(await entriesOf(c)).toEqual(['2 two', '3 three', `${position} four`]);
});

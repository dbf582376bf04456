/** Replicas of a log of the last release, and of one that is refused, among those of today. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/replication';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease, refusedBySwimAndLog } from '../../releases/releases.js';

type Name = 'a' | 'b' | 'c';
type Open = (options: today.DurableLogOptions) => Promise<today.DurableLog>;

function load(commit: string): Promise<{ openLog: Open }> {
  return import(pathToFileURL(join(buildRelease(commit), 'packages/replication/dist/index.js')).href);
}

const released = await load(lastRelease);
const refused = await load(refusedBySwimAndLog);
const soon = { timeout: 20_000 };

/** Three replicas of a release. `a` is the primary, and all have the entry `old`. */
async function releasedLog(openReleased: Open) {
  const root = mkdtempSync(join(tmpdir(), 'engram-released-log-'));
  const [a, b, c] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const logs = {} as Record<Name, today.DurableLog>;
  const restart = async (name: Name, open: Open, more: Partial<today.DurableLogOptions> = {}) => {
    await logs[name]?.close();
    logs[name] = await open({ directory: join(root, name), name, peers: { a: a!, b: b!, c: c! }, ...more });
  };
  onTestFinished(async () => {
    await Promise.all(Object.values(logs).map((log) => log.close()));
    rmSync(root, { recursive: true, force: true });
  });
  const settle = () =>
    expect.poll(() => Object.values(logs).every((log) => log.status().primary !== undefined), soon).toBe(true);
  for (const name of ['a', 'b', 'c'] as const) await restart(name, openReleased);
  await settle();
  await logs.a.append('old', { ack: 'all' });
  return { root, logs, restart, settle };
}

async function take(log: today.DurableLog, count: number): Promise<string[]> {
  const texts: string[] = [];
  for await (const { bytes } of log.follow()) if (texts.push(bytes.toString()) === count) break;
  return texts;
}

describe('beside the last release', () => {
  const openReleased = released.openLog;

  test('a replica forwards, reads and trims, and can go back to the release', async () => {
    const { logs, restart, settle } = await releasedLog(openReleased);
    await restart('b', today.openLog);
    await settle();
    for (const text of ['one', 'two', 'three']) {
      const position = await logs.b.append(text);
      expect((await logs.b.read(position).next()).value.position).toBe(position);
    }
    expect(await logs.b.trim(1)).toBe(2);

    await restart('b', openReleased);
    expect(await take(logs.b, 3)).toEqual(['one', 'two', 'three']);
  });

  test('a replica with autoPromote takes over from a released primary, with the vote of a released follower', async () => {
    const { logs, restart, settle } = await releasedLog(openReleased);
    await restart('c', today.openLog, { autoPromote: true });
    await settle();
    await logs.a.close();

    await expect.poll(() => logs.c.status().role, soon).toBe('primary');
    await logs.c.append('promoted');
    expect(await take(logs.b, 2)).toEqual(['old', 'promoted']);
  });

  test.for(['today', 'the release'])('on a new disk, a reader of %s does not skip trimmed entries', async (code) => {
    const { root, logs, restart, settle } = await releasedLog(openReleased);
    await restart('a', today.openLog);
    await settle();
    await logs.a.append('kept', { ack: 'all' });
    expect(await logs.a.trim(1)).toBe(2);

    await restart('c', code === 'today' ? today.openLog : openReleased, { directory: join(root, 'empty') });
    const read = () => logs.c.follow(logs.c.cursor('mailer') + 1).next();
    await expect(read()).rejects.toMatchObject({ details: { first: 2 } });
    expect(await take(logs.c, 1)).toEqual(['kept']);
    await expect(read()).rejects.toMatchObject({ details: { first: 2 } });
  });
});

test('a replica of an older release is refused, and both ends name the way out', async () => {
  const { logs, restart, settle } = await releasedLog(refused.openLog);
  const problemOf = (at: Name, other: Name) => logs[at].status().peers.find(({ name }) => name === other)!.problem;
  const refusalOf = (name: Name): string =>
    `replica ${name} runs a release before 0.8.0; upgrade all replicas to 0.9.0 first, or stop all and start the new release on each`;
  await restart('b', today.openLog);

  for (const other of ['a', 'c'] as const) await expect.poll(() => problemOf('b', other), soon).toBe(refusalOf(other));
  await expect.poll(() => problemOf('a', 'b'), soon).toBe(refusalOf('a'));
  await expect(logs.b.append('refused')).rejects.toThrow(refusalOf('a'));
  await logs.a.append('without b');
  expect(logs.b.status().last).toBe(1);

  await Promise.all(Object.values(logs).map((log) => log.close()));
  for (const name of ['a', 'b', 'c'] as const) await restart(name, today.openLog);
  await settle();
  await logs.b.append('new');
  expect(await take(logs.b, 3)).toEqual(['old', 'without b', 'new']);
});

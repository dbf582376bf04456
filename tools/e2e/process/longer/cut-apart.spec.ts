/** Three real servers on hosts of their own, cut off from each other while clients write to each of them. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { missingHosts, SeparateHosts } from '../../harness/separate-hosts.js';
import { engram, startOnHosts } from '../../harness/servers-on-hosts.js';

const numbers = [1, 2, 3] as const;
const limitMs = 60_000;
/** Each attempt starts a process. */
const polling = { timeout: limitMs, interval: 1_000 };

let hosts: SeparateHosts;
let directory: string;

/** Runs a command of the command line on a host, and returns what it prints, also when that is only a part. */
async function run(host: number, ...args: readonly string[]): Promise<string> {
  const [command, ...rest] = [...hosts.on(host), process.execPath, engram, ...args] as [string, ...string[]];
  return promisify(execFile)(command, rest, { timeout: limitMs }).then(
    ({ stdout }) => stdout,
    (error: Error & { readonly code: number; readonly stdout: string }) => {
      if (error.code === 3) return error.stdout;
      throw error;
    },
  );
}
const json = async <Answer>(host: number, ...args: readonly string[]): Promise<Answer> =>
  JSON.parse(await run(host, ...args, '--json')) as Answer;

beforeAll(async () => {
  if (missingHosts !== undefined) return;
  directory = mkdtempSync(join(tmpdir(), 'engram-cut-apart-'));
  hosts = new SeparateHosts(numbers.length);
  startOnHosts(hosts, numbers, directory);
  for (const number of numbers)
    await vi.waitFor(
      async () =>
        expect(await run(number, 'status').catch(({ stderr }: { readonly stderr: string }) => stderr)).toContain(
          'alive: 2',
        ),
      polling,
    );
});
afterAll(() => {
  hosts?.remove();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

test.skipIf(missingHosts !== undefined)(
  'each takes writes while it is alone, all have all of them a minute after the network is back, and a conflict is resolved and reopened',
  { meta: { skipReason: missingHosts } },
  async () => {
    await run(1, 'spaces', 'set', 'notes', '--partition-policy', 'available');
    await run(1, 'store', '--space', 'notes', 'before');
    hosts.partition(...numbers.map((number) => [number]));
    const expected = ['before'];
    for (const round of [1, 2, 3])
      for (const number of numbers) {
        const content = `${round} through host ${number}`;
        const said = await run(number, 'store', '--space', 'notes', content);
        expect(said).toMatch(/provisional, 1 copy/);
        expected.push(content);
      }
    for (const number of numbers)
      await run(number, 'store', '--space', 'notes', '--id', 'menu', `menu of host ${number}`);
    expect(await run(2, 'recall', '--space', 'notes', 'through host 2')).toContain('3 through host 2');

    hosts.connect();
    const began = performance.now();
    const contents = async (host: number): Promise<readonly string[]> =>
      (await json<{ memories: { content: string }[] }>(host, 'list', '--space', 'notes')).memories
        .map(({ content }) => content)
        .filter((content) => !content.startsWith('menu'))
        .sort();
    for (const number of numbers)
      await expect.poll(() => contents(number).catch(String), polling).toEqual(expected.sort());
    expect(performance.now() - began).toBeLessThan(limitMs);

    const conflicts = () =>
      json<{ conflicts: { id: string; others: unknown[] }[] }>(3, 'conflicts', 'list').then((list) => list.conflicts);
    await expect.poll(() => conflicts().catch(String), polling).toMatchObject([{ id: 'menu', others: [{}, {}] }]);
    expect(await run(1, 'conflicts', 'resolve', '--strategy', 'keep_both')).toContain('added menu.2, menu.3');
    expect(await conflicts()).toEqual([]);
    expect(await run(2, 'conflicts', 'undo', 'menu', '--space', 'notes')).toContain('open again');
    expect(await run(2, 'conflicts', 'show', 'menu', '--space', 'notes')).toContain('menu of host 3');
    expect(await conflicts()).toHaveLength(1);
  },
);

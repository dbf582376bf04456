/** A cluster under load archives its log while a node is killed. New nodes are restored to random moments of that time. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Random } from '@engram/kernel';
import { request } from 'undici';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CausalWriters, faultsOfCopy } from '../../harness/causal-writers.js';
import { ReplicatedSpace } from '../../harness/replicated-space.js';
import { engramCommand, startServerProcess } from '../../harness/server-process.js';

const spaces = Array.from({ length: 12 }, (_, at) => `space-${String(at).padStart(2, '0')}`);
const root = mkdtempSync(join(tmpdir(), 'engram-restore-'));
const backups = join(root, 'backups');
let cluster: ReplicatedSpace;

beforeAll(async () => {
  cluster = await ReplicatedSpace.start('default', {
    environmentOf: (name) =>
      name === 'engram-1' ? { ENGRAM_BACKUP_DIRECTORY: backups, ENGRAM_BACKUP_ARCHIVE_EVERY_MS: '1s' } : {},
  });
  await cluster.settle();
});
afterAll(async () => {
  await cluster?.close();
  rmSync(root, { recursive: true, force: true });
});

async function archivedUntilMs(): Promise<number> {
  const { body } = await request(`${cluster.node('engram-1').process.url}/metrics`);
  return 1_000 * Number(/^engram_backup_archived_until_timestamp_seconds (.*)$/m.exec(await body.text())![1]);
}

async function idsIn(url: string): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  for (const space of spaces) {
    const { statusCode, body } = await request(`${url}/api/v1/memory?space=${space}&limit=1000`);
    const memories = (await body.json()) as { id: string }[];
    if (statusCode === 200) for (const { id } of memories) ids.add(id);
  }
  return ids;
}

test('a new node can be restored to any moment since the first backup', async () => {
  await expect.poll(archivedUntilMs, { timeout: 60_000 }).toBeGreaterThan(0);
  const beganMs = Date.now();
  const writers = new CausalWriters({
    urls: () => cluster.nodes.filter(({ process }) => !process.hasEnded()).map(({ process }) => process.url),
    spaces,
    writers: 6,
    pauseMs: 20,
  });
  await expect.poll(() => writers.acknowledged.length, { timeout: 60_000 }).toBeGreaterThan(300);
  await cluster.node('engram-2').process.kill('SIGKILL');
  const then = writers.acknowledged.length;
  await expect.poll(() => writers.acknowledged.length, { timeout: 60_000 }).toBeGreaterThan(then + 600);
  const endedMs = Date.now();
  await expect.poll(archivedUntilMs, { timeout: 60_000 }).toBeGreaterThan(endedMs);
  await writers.stop();

  const seed = `${endedMs}`;
  const random = Random.fromSeed(seed);
  for (let at = 0; at < 5; at++) {
    const moment = beganMs + random.below(endedMs - beganMs);
    const target = await startServerProcess({ dataDirectory: join(root, `${at}`) });
    const to = new Date(moment).toISOString();
    const argv = [...engramCommand('build'), 'restore', '--from', backups, '--to', to, '--url', target.url];
    const { status, stdout, stderr } = spawnSync(process.execPath, argv, { encoding: 'utf8', timeout: 120_000 });
    expect([status, stdout], stderr).toEqual([0, expect.stringContaining(`before ${to}`)]);
    // The clocks of the ledger and of the nodes are the same, to a millisecond.
    const here = moment - performance.timeOrigin;
    expect(faultsOfCopy(writers.ledger, await idsIn(target.url), { from: here - 2, to: here + 2 }), seed).toEqual([]);
    await target.kill('SIGKILL');
  }
});

/** What the commands that rewrite a data directory refuse. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-repair-'));
  mkdirSync(join(directory, 'wal'));
  writeFileSync(join(directory, 'cluster.json'), JSON.stringify({ name: 'shop', cluster_id: 'shop-1' }));
});
afterEach(() => rmSync(directory, { recursive: true }));

async function expectRefusal(argv: readonly string[], words: string, stdin = ''): Promise<void> {
  const before = readdirSync(directory, { recursive: true });
  const { code, err } = await run([...argv, '--data-dir', directory], { stdin });
  expect([code, err, readdirSync(directory, { recursive: true })]).toEqual([2, expect.stringContaining(words), before]);
}

test('the log of a node that belongs to a cluster, or may, is salvaged only by force', async () => {
  await expectRefusal(['wal-salvage'], '--force');
  writeFileSync(join(directory, 'cluster.json'), '{"na');
  await expectRefusal(['wal-salvage'], '--force');
});

test('a recovery is applied only after the exact name of the cluster', async () => {
  const plan = join(directory, 'recovery.plan');
  writeFileSync(plan, JSON.stringify({ format: 'engram-recovery-1', cluster: 'shop' }));
  for (const name of ['', 'y', 'sho', 'shops']) {
    await expectRefusal(['cluster', 'recover', 'apply', plan, '--confirm', name], 'nothing was changed');
    await expectRefusal(['cluster', 'recover', 'apply', plan], 'nothing was changed', `${name}\n`);
  }
});

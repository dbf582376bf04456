/** An export has everything. Three real nodes share the spaces among them, without further replicas. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ReplicatedSpace, type ReplicaNode } from '../harness/replicated-space.js';

const engram = resolve(import.meta.dirname, '../../../apps/server/bin/engram.js');
const spaces = Array.from({ length: 12 }, (_, at) => `space-${String(at).padStart(2, '0')}`);
const directory = mkdtempSync(join(tmpdir(), 'engram-export-'));
let cluster: ReplicatedSpace;

beforeAll(async () => {
  cluster = await ReplicatedSpace.start('default', { environment: { ENGRAM_CLUSTER_REPLICATION_FACTOR: '0' } });
  await cluster.settle();
  for (const space of spaces) {
    cluster.space = space;
    await cluster.store(cluster.nodes, `in ${space}`);
  }
});

afterAll(async () => {
  await cluster?.close();
  rmSync(directory, { recursive: true, force: true });
});

function exportThrough({ name, process: { url } }: ReplicaNode): { code: number | null; err: string; file: string } {
  const file = join(directory, `${name}.jsonl`);
  const { status, stderr } = spawnSync(process.execPath, [engram, 'export', '--output', file, '--url', url], {
    encoding: 'utf8',
    timeout: 120_000,
  });
  return { code: status, err: stderr, file };
}

const spacesIn = (file: string): string[] =>
  readFileSync(file, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => (JSON.parse(line) as { memory_space: string }).memory_space)
    .sort();

test('an export through any node has all spaces; with a dead node it exits with 3, names the node, and has the rest', async () => {
  for (const node of cluster.nodes) {
    const { code, err, file } = exportThrough(node);
    expect([code, err]).toEqual([0, expect.stringMatching(/^exported 12 memories of 1\d spaces\n$/)]);
    expect(spacesIn(file)).toEqual(spaces);
    rmSync(file);
  }

  const [killed, other] = cluster.nodes as [ReplicaNode, ReplicaNode];
  const { spaces: placed } = await cluster.get<{ spaces: { space_id: string; primary_node: string }[] }>(
    killed,
    '/api/v1/cluster/spaces',
  );
  const left = placed
    .filter(({ space_id, primary_node }) => primary_node !== killed.name && spaces.includes(space_id))
    .map(({ space_id }) => space_id);
  expect(left.length).toBeLessThan(spaces.length);
  await killed.process.kill('SIGKILL');

  // The command retries for some time before it continues without the node.
  const { code, err, file } = exportThrough(other);
  expect([code, err]).toEqual([3, expect.stringContaining(` partitions of ${killed.name} (`)]);
  expect(existsSync(file)).toBe(false);
  expect(spacesIn(`${file}.partial`)).toEqual(left.sort());
});

/** Faults of one of three real nodes, and their repair: a full disk, a lost disk, damage, a duplicate id. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterArguments, clusterEnvironment, replicationOf } from '../harness/cluster-processes.js';
import { ReplicatedSpace, type ReplicaNode } from '../harness/replicated-space.js';
import { freePorts } from '../harness/free-ports.js';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';

const engram = resolve(import.meta.dirname, '../../../apps/server/bin/engram.js');
const limitMs = 60_000;
/** Few partitions, so that a lost disk is filled within seconds. */
const environment = { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16' };

/** Starts a node that must refuse to start. Returns its exit code and its output. */
function startRefused(
  { environment }: ReplicatedSpace,
  { dataDirectory, ...node }: Pick<ReplicaNode, 'name' | 'swimPort' | 'dataDirectory'>,
): { status: number | null; said: string } {
  const argv = [
    engram,
    'start',
    '--data-dir',
    dataDirectory,
    ...clusterArguments(node),
    '--http-port',
    '0',
    '--grpc-port',
    '0',
  ];
  const { status, stdout, stderr } = spawnSync(process.execPath, argv, {
    encoding: 'utf8',
    timeout: limitMs,
    env: { ...process.env, ...clusterEnvironment, ...environment },
  });
  return { status, said: stdout + stderr };
}

/** Waits until the node votes with its new disk and has a counted replica of every partition. */
async function whenRebuilt(copies: ReplicatedSpace, node: ReplicaNode): Promise<void> {
  // The others first remove the replicas and the vote of the old disk. Then the node registers with the new one.
  await expect
    .poll(() => node.process.output(), { timeout: limitMs })
    .toMatch(new RegExp(`voters are [^"]*${node.name}`));
  await expect.poll(() => replicationOf(node.process), { timeout: limitMs }).toMatchObject({ under_replicated: [] });
  await copies.settle();
  await copies.waitForReplicas(copies.nodes);
}

let copies: ReplicatedSpace;
/** The disk of engram-3. */
let disk: SmallDisk | undefined;

beforeAll(async () => {
  if (missingSmallDisk === undefined) disk = new SmallDisk(48);
  copies = await ReplicatedSpace.start('space-0', {
    environment,
    dataDirectories: disk ? { 'engram-3': join(disk.directory, 'data') } : {},
  });
});
afterAll(async () => {
  await copies?.close();
  disk?.remove();
});
beforeEach(() => copies.settle());

// This comes first: after the other nodes have been killed in turn, engram-3 may be the primary of every partition.
describe.runIf(missingSmallDisk === undefined)(
  'a replica whose disk is full',
  { meta: { skipReason: missingSmallDisk } },
  () => {
    test('reports it and delays no other node; when there is space again, it catches up and votes', async () => {
      const full = copies.node('engram-3');
      // Finds a space whose primary is another node.
      for (let tries = 1; tries < 20; tries += 1) {
        await copies.store(copies.nodes, `in ${copies.space}`);
        if ((await copies.primary()) !== full) break;
        copies.space = `space-${tries}`;
        copies.acknowledged.clear();
      }
      const leading = await copies.primary();
      expect(leading).not.toBe(full);
      const status = (node: ReplicaNode) =>
        copies.get<{ status: string; reasons: string[] }>(node, '/api/v1/system/status');

      disk!.keepFull();
      // The log has preallocated room for 50 of these memories. All of them must fit on one page of a list.
      const isFull = async (): Promise<boolean> =>
        (await status(full)).reasons.some((reason) => reason.includes('writes resume when space returns'));
      for (let at = 0; at < 65 || !(await isFull()); at += 1) {
        expect(at).toBeLessThan(1_000);
        const { answer } = await copies.store([leading], `while filling ${at} ${'x'.repeat(20_000)}`);
        expect(answer.body.durability!.copies).toBeGreaterThanOrEqual(2);
      }
      for (let at = 0; at < 20; at += 1)
        expect(
          (await copies.store([leading], `while it is full ${at} ${'x'.repeat(20_000)}`)).answer.body.durability,
        ).toMatchObject({ requested: 'quorum', copies: 2 });
      await copies.waitForReplicas(copies.others(full));
      expect((await copies.nodesWithMemory(full)).size).toBeLessThan(copies.acknowledged.size);
      expect((await status(full)).status).toBe('degraded');
      await expect
        .poll(async () => (await status(leading)).reasons, { timeout: limitMs })
        .toEqual(['the copies on engram-3 do not count, because its disk is full']);
      expect((await copies.ask(leading, 'GET', '/readyz')).status).toBe(200);
      // During that time it cannot write its votes to disk.
      for (const verb of ['pause', 'resume'])
        expect((await copies.ask(leading, 'POST', `/api/v1/cluster/rebalance/${verb}`)).status).toBe(202);

      disk!.empty();
      await copies.waitForReplicas(copies.nodes);
      await expect.poll(async () => (await status(full)).status, { timeout: limitMs }).toBe('healthy');
      await copies.store([full], 'through the one that was full');
      await copies.waitForReplicas(copies.nodes);

      // Two of three voters are left, so a failover needs the vote of this node.
      await leading.process.kill('SIGKILL');
      await copies.store(copies.others(leading), 'after a vote of the one that was full');
      await copies.waitForReplicas(copies.others(leading));
    });
  },
);

describe('one of three nodes', () => {
  beforeAll(async () => {
    await copies.settle();
    copies.space = 'copied';
    copies.acknowledged.clear();
    for (let at = 0; at < 40; at += 1) await copies.store(copies.nodes, `before anything ${at}`);
  });

  test('keeps its id: a second process with the same id is refused and told which node has it, and nothing else is disturbed', async () => {
    const third = copies.node('engram-3');
    // With its own disk, as after copying a configuration to another machine.
    const elsewhere = mkdtempSync(join(tmpdir(), 'engram-twin-'));
    try {
      const [swimPort] = (await freePorts(1)) as [number];
      const { status, said } = startRefused(copies, {
        name: third.name,
        swimPort,
        dataDirectory: join(elsewhere, 'data'),
      });
      expect({ status, said }).toMatchObject({
        status: 1,
        said: expect.stringContaining(
          `The node id engram-3 is taken: another process runs as engram-3, at 127.0.0.1:${third.swimPort}; it was started at 20`,
        ) as string,
      });
      expect(said).toContain('--node-id');
    } finally {
      rmSync(elsewhere, { recursive: true, force: true });
    }
    await copies.store([third], 'undisturbed');
    expect((await copies.get<{ reasons: string[] }>(third, '/api/v1/system/status')).reasons).toEqual([]);
    await copies.waitForReplicas(copies.nodes);
  });

  test('that lost its disk returns under its id with an empty one, is filled, and votes again', async () => {
    const lost = copies.node('engram-2');
    await lost.process.kill('SIGKILL');
    rmSync(lost.dataDirectory, { recursive: true });
    await copies.store(copies.others(lost), 'while the disk was away');
    await copies.start(lost);
    for (let at = 0; at < 10; at += 1) await copies.store(copies.others(lost), `while it is filled ${at}`);
    await whenRebuilt(copies, lost);
    // Its replicas count: with another node down, they are needed for a majority.
    const [away] = copies.others(lost);
    await away!.process.kill('SIGKILL');
    await copies.store(copies.others(away!), 'with the new disk and without another node');
    await copies.waitForReplicas(copies.others(away!));
  });

  test('that lost its vote does not start and explains what to do; with an empty disk it returns', async () => {
    const forgetful = copies.node('engram-2');
    await forgetful.process.kill('SIGKILL');
    rmSync(join(forgetful.dataDirectory, 'cluster'), { recursive: true });
    const { status, said } = startRefused(copies, forgetful);
    expect(status).toBe(1);
    expect(said).toContain('its replication state is missing');
    expect(said).toContain('an empty one, under the same node id');
    renameSync(forgetful.dataDirectory, `${forgetful.dataDirectory}.away`);
    await copies.store(copies.others(forgetful), 'while it forgot');
    await copies.start(forgetful);
    await whenRebuilt(copies, forgetful);
  });

  test('whose log is damaged does not start and names the place; with an empty disk it receives its data from the others', async () => {
    const damaged = copies.node('engram-2');
    // Its earlier memories may have come in a snapshot, which is not in its log.
    for (let at = 0; at < 10; at += 1) await copies.store(copies.nodes, `in the log ${at}`);
    await copies.waitForReplicas(copies.nodes);
    await damaged.process.kill('SIGKILL');
    const wal = join(damaged.dataDirectory, 'wal');
    const file = readdirSync(wal)
      .filter((name) => name.endsWith('.wal'))
      .sort()
      .map((name) => join(wal, name))
      .find((path) => readFileSync(path).includes('in the log 2'))!;
    const bytes = readFileSync(file);
    const at = bytes.indexOf('in the log 2');
    bytes[at] = bytes[at]! ^ 1;
    writeFileSync(file, bytes);
    const { status, said } = startRefused(copies, damaged);
    expect(status).toBe(1);
    expect(said).toContain(file);
    expect(said).toMatch(/at byte \d+/);
    renameSync(damaged.dataDirectory, `${damaged.dataDirectory}.damaged`);
    await copies.start(damaged);
    await whenRebuilt(copies, damaged);
  });
});

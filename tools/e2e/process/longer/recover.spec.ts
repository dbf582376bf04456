/** Five real nodes of which three are gone for good. The commands are those of docs/operations/majority-lost.md. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { request } from 'undici';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ClusterProcesses, joinedWith, whenAll, type ClusterNodeProcess } from '../../harness/cluster-processes.js';
import { freePorts } from '../../harness/free-ports.js';
import { startServerProcess } from '../../harness/server-process.js';

const limitMs = 180_000;
const engram = resolve(import.meta.dirname, '../../../../apps/server/bin/engram.js');

let directory: string;
let cluster: ClusterProcesses;
let ports: number[];
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-recover-'));
  cluster = new ClusterProcesses(directory);
  ports = await freePorts(5);
});
afterAll(async () => {
  await cluster?.close();
  rmSync(directory, { recursive: true, force: true });
});

const start = (at: number): Promise<ClusterNodeProcess> =>
  cluster.start({
    name: `n${at}`,
    swimPort: ports[at - 1]!,
    environment: {
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '5',
      ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '64',
      ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
    },
  });

function command(...argv: readonly string[]): {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
} {
  const { status, stdout, stderr } = spawnSync(process.execPath, [engram, ...argv], {
    encoding: 'utf8',
    cwd: directory,
  });
  return { code: status, out: stdout, err: stderr };
}

async function ask<Body>(
  { url }: ClusterNodeProcess,
  method: 'GET' | 'POST',
  path: string,
  body?: object,
): Promise<{ readonly status: number; readonly body: Body }> {
  const answer = await request(`${url}${path}`, {
    method,
    ...(body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    signal: AbortSignal.timeout(10_000),
  });
  return { status: answer.statusCode, body: (await answer.body.json()) as Body };
}

interface Report {
  readonly survivors: readonly string[];
  readonly lost: readonly string[];
  readonly gone: number;
  readonly spaces: readonly { readonly space: string; readonly state: string }[];
}

test(
  'two nodes that are left of five become a cluster with everything that they have, and the others cannot come back',
  async () => {
    let nodes = await Promise.all([1, 2, 3, 4, 5].map(start));
    await whenAll(nodes, joinedWith(5), limitMs);
    await vi.waitFor(
      async () =>
        expect(
          (await ask<{ voters: string[] }>(nodes[0]!, 'GET', '/api/v1/cluster/replication/status')).body.voters,
        ).toHaveLength(5),
      { timeout: limitMs, interval: 100 },
    );
    const spaces = Array.from({ length: 80 }, (_, at) => `space-${at}`);
    for (const space of spaces)
      await vi.waitFor(
        async () =>
          expect(
            (
              await ask(nodes[0]!, 'POST', '/api/v1/memory', {
                id: 'm',
                content: `kept in ${space}`,
                memory_space: space,
              })
            ).status,
          ).toBeLessThan(300),
        { timeout: limitMs, interval: 100 },
      );

    await Promise.all(nodes.map((node) => node.kill('SIGKILL')));
    for (const name of ['n3', 'n4']) rmSync(join(directory, name), { recursive: true });

    for (const name of ['n1', 'n2']) {
      const surveyed = command('cluster', 'recover', 'survey', '--data-dir', name, '--output', `${name}.survey`);
      expect(surveyed, surveyed.err).toMatchObject({ code: 0 });
    }
    const planned = command(
      'cluster',
      'recover',
      'plan',
      'n1.survey',
      'n2.survey',
      '--output',
      'recovery.plan',
      '--json',
    );
    expect([0, 3], planned.err).toContain(planned.code);
    const report = JSON.parse(planned.out) as Report;
    expect(report).toMatchObject({ survivors: ['n1', 'n2'], lost: ['n3', 'n4', 'n5'] });
    expect(command('cluster', 'recover', 'apply', 'recovery.plan', '--data-dir', 'n1', '--confirm', 'wrong').code).toBe(
      2,
    );
    for (const name of ['n1', 'n2']) {
      const applied = command(
        'cluster',
        'recover',
        'apply',
        'recovery.plan',
        '--data-dir',
        name,
        '--confirm',
        'process-test',
      );
      expect(applied, applied.err).toMatchObject({ code: 0 });
      expect(existsSync(applied.out.match(/is in (\S+)/)![1]!)).toBe(true);
    }

    // It can be taken back, and done again.
    expect(command('cluster', 'recover', 'undo', '--data-dir', 'n1')).toMatchObject({ code: 0 });
    expect(command('cluster', 'recover', 'undo', '--data-dir', 'n1').err).toContain('nothing to undo');
    const again = command(
      'cluster',
      'recover',
      'apply',
      'recovery.plan',
      '--data-dir',
      'n1',
      '--confirm',
      'process-test',
    );
    expect(again, again.err).toMatchObject({ code: 0 });
    expect(command('cluster', 'recover', 'survey', '--data-dir', 'n9', '--output', 'x').err).toContain(
      'not the data directory',
    );
    expect(existsSync(join(directory, 'n9'))).toBe(false);

    nodes = await Promise.all([1, 2].map(start));
    for (const node of nodes)
      await vi.waitFor(async () => expect(await ask(node, 'GET', '/readyz')).toMatchObject({ status: 200 }), {
        timeout: limitMs,
        interval: 100,
      });
    // Everything that a quorum had acknowledged is there, unless no copy or only one of three is left.
    const known = new Map(report.spaces.map(({ space, state }) => [space, state]));
    const missing: string[] = [];
    for (const space of spaces)
      for (const node of nodes) {
        const found = await ask(node, 'GET', `/api/v1/memory/m?space=${space}`);
        if (found.status !== 200) missing.push(`${space} ${known.get(space)} ${found.status}`);
        if (known.get(space) === 'whole') expect(found.status, `${space} on ${node.name}`).toBe(200);
      }
    expect(missing.length).toBeLessThan(spaces.length);
    // New writes are taken in every partition, also where nothing was left.
    for (const space of spaces) {
      const stored = await ask(nodes[1]!, 'POST', '/api/v1/memory', { content: 'new', memory_space: space });
      expect(stored.status, `${space}: ${JSON.stringify(stored.body)}`).toBe(201);
    }

    // A node of the former cluster that comes back changes nothing, and says why.
    const former = await start(5);
    await vi.waitFor(() => expect(former.output()).toMatch(/another cluster/), {
      timeout: limitMs,
    });
    expect((await ask(former, 'GET', '/readyz')).status).toBe(503);
    expect((await ask(nodes[0]!, 'POST', '/api/v1/memory', { content: 'still here' })).status).toBe(201);
    await former.kill('SIGKILL');

    // What it alone had can be brought back.
    const alone = await startServerProcess({
      from: 'build',
      dataDirectory: join(directory, 'n5'),
      until: '/livez',
      arguments: ['--cluster-mode', 'single'],
    });
    expect([0, 3]).toContain(command('export', '--url', alone.url, '--output', 'n5.jsonl').code);
    await alone.kill('SIGKILL');
    const exported = ['n5.jsonl', 'n5.jsonl.partial'].find((file) => existsSync(join(directory, file)))!;
    const imported = command('import', exported, '--url', nodes[0]!.url);
    expect(imported, imported.err).toMatchObject({ code: 0 });
    const lines = readFileSync(join(directory, exported), 'utf8').trim().split('\n');
    for (const { id, memory_space: space } of lines.map(
      (line) => JSON.parse(line) as { id: string; memory_space: string },
    ))
      expect((await ask(nodes[1]!, 'GET', `/api/v1/memory/${id}?space=${space}`)).status, space).toBe(200);
  },
  2 * limitMs,
);

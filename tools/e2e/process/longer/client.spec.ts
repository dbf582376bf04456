/** `@engram/client` with many callers on real clusters: of this build, and of the last release. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EngramClient } from '@engram/client';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterProcesses, whenSettled } from '../../harness/cluster-processes.js';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

test.each([{ release: undefined }, { release: lastRelease }])(
  'with one URL, callers read their writes and store each once while a node dies (%o)',
  async ({ release }) => {
    const directory = mkdtempSync(join(tmpdir(), 'engram-client-'));
    const cluster = new ClusterProcesses(
      directory,
      release === undefined ? 'build' : { checkout: buildRelease(release) },
    );
    onTestFinished(async () => {
      await cluster.close();
      rmSync(directory, { recursive: true, force: true });
    });
    const ports = await freePorts(3);
    const environment = {
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
      ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
    };
    const nodes = await Promise.all(
      ports.map((swimPort, at) => cluster.start({ name: `node-${at}`, swimPort, environment })),
    );
    await whenSettled(nodes);

    const used = new Set<string>();
    const memory = new EngramClient({
      url: nodes[0]!.url,
      consistency: 'any',
      timeoutMs: 60_000,
      discover: true,
      fetch: (url, init) => (init.method === 'POST' && used.add(new URL(url).origin), fetch(url, init)),
    });
    const [callers, rounds] = [48, 30];
    await Promise.all(
      Array.from({ length: callers }, async (_, caller) => {
        const space = `space-${caller}`;
        for (let round = 0; round < rounds; round++) {
          if (caller === 0 && round === rounds / 2) void nodes[2]!.kill('SIGKILL');
          const stored = await memory.remember(`note ${round}`, { space, ack: 'quorum' });
          if (round % 5 !== 0) continue;
          // At `any`, a replica that has the write may still be behind, and says so.
          const { partial: _partial, ...found } = (await memory.get(stored.id, { space }))!;
          expect(found).toEqual(stored);
        }
        expect((await memory.list({ space })).memories).toHaveLength(rounds);
      }),
    );
    expect(used.size).toBe(3);
  },
);

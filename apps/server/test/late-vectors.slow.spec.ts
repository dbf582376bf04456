/** Three whole nodes in this process get the real model after their memories. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { resolveConfig } from '@engram/cli/config';
import { EngramClient } from '@engram/client';
import { openEmbedder } from '@engram/embedder';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startServer, type RunningServer } from '../src/server.js';

vi.setConfig({ testTimeout: 180_000, expect: { poll: { timeout: 60_000, interval: 200 } } });

const cacheDirectory = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'engram-tests');
const hasModel = await openEmbedder({ cacheDirectory }).then(
  (embedder) => embedder.close().then(() => true),
  (error: Error) => {
    if (!error.message.match(/cannot be fetched(?!.*checksum)/)) throw error;
    return false;
  },
);

test.runIf(hasModel)(
  'after a rolling restart with a model, old memories are found by their meaning through any node, also after a failover',
  { meta: { skipReason: 'the model minilm cannot be fetched' } },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'engram-late-'));
    const names = ['one', 'two', 'three'];
    const nodes = new Map<string, RunningServer>();
    onTestFinished(async () => {
      await Promise.all([...nodes.values()].map((node) => node.close('done')));
      rmSync(directory, { recursive: true, force: true });
    });
    const start = async (name: string, more: Readonly<Record<string, string>> = {}): Promise<void> => {
      const seeds = [...nodes].flatMap(([other, { swimAddress }]) => (other === name ? [] : [swimAddress]));
      const env = {
        ENGRAM_NODE_ID: name,
        ENGRAM_NODE_DATA_DIR: join(directory, name),
        ENGRAM_SERVER_HTTP_BIND: '127.0.0.1:0',
        ENGRAM_SERVER_GRPC_BIND: '127.0.0.1:0',
        ENGRAM_CLUSTER_ENABLED: 'true',
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
        ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
        ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
        ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '4',
        ...(seeds.length > 0 && { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: seeds.join(',') }),
        ...more,
      };
      nodes.set(name, await startServer(resolveConfig({ env, flags: {} }), pino({ level: 'silent' })));
    };
    const url = (name: string): string => `http://${nodes.get(name)!.httpAddress}`;
    const ready = (name: string) => expect.poll(async () => (await fetch(`${url(name)}/readyz`)).status).toBe(200);
    const best = async (name: string) =>
      (await new EngramClient(url(name)).recall('who has a pet?', { limit: 1 })).memories[0]?.memory.content;
    const missing = async (name: string) =>
      /^engram_memories_without_vector (\d+)$/m.exec(await (await fetch(`${url(name)}/metrics`)).text())?.[1];

    for (const name of names) await start(name);
    for (const name of names) await ready(name);
    const cat = 'Caroline adopted a grey tabby called Ash';
    for (const text of [cat, 'The ferry to Bergen leaves at nine', 'The rent is due on the first of the month'])
      await new EngramClient(url('one')).remember(text);
    expect(await best('one')).toBeUndefined();

    for (const name of names) {
      await nodes.get(name)!.close('for the model');
      await start(name, { ENGRAM_MEMORY_EMBEDDER: join(cacheDirectory, 'minilm') });
      await ready(name);
    }
    for (const name of names) await expect.poll(() => missing(name)).toBe('0');
    for (const name of names) {
      expect(statSync(join(directory, name, 'late-vectors')).size).toBeGreaterThan(0);
      await expect.poll(() => best(name)).toBe(cat);
    }

    const { spaces } = (await (await fetch(`${url('one')}/api/v1/cluster/spaces`)).json()) as {
      spaces: { space_id: string; primary_node: string }[];
    };
    const primary = spaces.find(({ space_id }) => space_id === 'default')!.primary_node;
    await nodes.get(primary)!.close('for a failover');
    for (const name of names.filter((each) => each !== primary)) await expect.poll(() => best(name)).toBe(cat);
  },
);

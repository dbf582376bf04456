/** Has a release write each kind of data that it stores, together with what the release itself reads from it. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Engine from '@engram/engine';
import type * as Memory from '@engram/memory';
import { ClusterProcesses, whenSettled, type ClusterNodeProcess } from '../harness/cluster-processes.js';
import { freePorts } from '../harness/free-ports.js';
import { engramCommand, startServerProcess } from '../harness/server-process.js';

const spaces = ['travel', 'code', 'planned'] as const;
const clusterNames = ['one', 'two', 'three'] as const;

/** Writes `single`, `backup`, `export.jsonl`, `cluster`, `memory`, `engine` and `contents.json` into a directory. */
export async function writeStoredData(checkout: string, directory: string): Promise<void> {
  const contents = {
    ...(await writeSingle(checkout, directory)),
    cluster: await writeCluster(checkout, join(directory, 'cluster')),
    ...(await writeLibraryStores(checkout, directory)),
  };
  writeFileSync(join(directory, 'contents.json'), JSON.stringify(contents));
}

/** All that a client can read of the recorded spaces. */
export async function contentsOf(url: string): Promise<Record<string, { memories: unknown; policy: unknown }>> {
  const entries = spaces.map(async (space) => {
    const memories = await call(url, 'GET', `/memory?space=${space}&include=embedding`);
    const { policy } = (await call(url, 'GET', `/spaces/${space}`)) as { policy: unknown };
    return [space, { memories, policy }] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

/** Starts the three nodes of the recorded cluster, on new ports. */
export async function startCluster(cluster: ClusterProcesses): Promise<ClusterNodeProcess[]> {
  const ports = await freePorts(clusterNames.length);
  const environment = {
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16',
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
  };
  const nodes = await Promise.all(
    clusterNames.map((name, index) => cluster.start({ name, swimPort: ports[index]!, environment })),
  );
  await whenSettled(nodes, 120_000);
  return nodes;
}

/** The node is stopped once and killed once, so that some memories are in its store and others only in its log. */
async function writeSingle(checkout: string, directory: string): Promise<object> {
  const options = {
    from: { checkout },
    dataDirectory: join(directory, 'single'),
    environment: { ENGRAM_BACKUP_DIRECTORY: join(directory, 'backups'), ENGRAM_WAL_CHECKPOINT_EVERY_MS: '10m' },
  };
  let node = await startServerProcess(options);
  const engram = (...args: string[]): Buffer =>
    execFileSync(process.execPath, [...engramCommand({ checkout }), ...args, '--url', node.url]);
  await fill(node.url);
  engram('backup', 'create');
  engram('export', '--output', join(directory, 'export.jsonl'));
  const copied = await contentsOf(node.url);
  await node.kill('SIGTERM');
  const backups = join(directory, 'backups');
  const backup = readdirSync(backups, { withFileTypes: true }).find((entry) => entry.isDirectory())!;
  renameSync(join(backups, backup.name), join(directory, 'backup'));

  node = await startServerProcess(options);
  await call(node.url, 'POST', '/memory?space=code', { id: 'late', content: 'Written just before the kill' });
  const single = await contentsOf(node.url);
  await node.kill('SIGKILL');
  rmSync(backups, { recursive: true });
  return { single, copied };
}

async function writeCluster(checkout: string, directory: string): Promise<object> {
  const cluster = new ClusterProcesses(directory, { checkout });
  try {
    const nodes = await startCluster(cluster);
    await fill(nodes[0]!.url);
    await whenSettled(nodes);
    return await contentsOf(nodes[0]!.url);
  } finally {
    await cluster.close();
  }
}

const drafts = [
  {
    id: 'ferry',
    content: 'The ferry to Bergen leaves at nine',
    tags: ['boat', 'Norway'],
    confidence: 0.9,
    embedding: [0.5, -0.25, 0.125],
    metadata: { pier: 4, open: true, note: 'café' },
  },
  { id: 'porto', content: 'Ada lives in Porto' },
  { id: 'lisbon', content: 'Ada lives in Lisbon', metadata: { 'engram.supersedes': 'porto' } },
  { id: 'visa', content: 'The visa is valid', metadata: { 'engram.expires_at': '2200-01-01T00:00:00Z' } },
  { id: 'scripts', content: '渡轮九点出发 ⛴️ العبّارة\r\n\ttwo lines' },
  { id: 'long', content: 'A page of the travel diary. '.repeat(400) },
  { id: 'secret', content: 'This one is forgotten' },
];

async function fill(url: string): Promise<void> {
  for (const draft of drafts) await call(url, 'POST', '/memory?space=travel', draft);
  await call(url, 'DELETE', '/memory/secret?space=travel');
  for (let index = 0; index < 20; index++)
    await call(url, 'POST', '/memory?space=code', { content: `Build ${index} passed`, when: '2026-03-01T10:00:00Z' });
  await call(url, 'PUT', '/spaces/planned', { ack: 'local' });
}

async function writeLibraryStores(checkout: string, directory: string): Promise<object> {
  const load = (name: string): Promise<unknown> => {
    const { exports } = JSON.parse(readFileSync(join(checkout, 'packages', name, 'package.json'), 'utf8')) as {
      exports: { '.': { default: string } };
    };
    return import(pathToFileURL(join(checkout, 'packages', name, exports['.'].default)).href);
  };
  const { openMemories } = (await load('memory')) as typeof Memory;
  const { openMemoryNode } = (await load('engine')) as typeof Engine;
  const node = await openMemoryNode(engineOptions(directory));
  await node.ready();
  const contents: Record<string, unknown> = {};
  for (const [name, store] of [
    ['memory', await openMemories({ directory: join(directory, 'memory') })],
    ['engine', node],
  ] as const) {
    for (const { content, ...details } of drafts)
      await store.remember(content, { ...details, space: 'travel' } as object);
    await store.forget('secret', { space: 'travel' });
    contents[name] = (await store.list({ space: 'travel' })).memories;
    await store.close();
  }
  return contents;
}

export function engineOptions(directory: string): Parameters<typeof Engine.openMemoryNode>[0] {
  return { id: 'agent', dataDirectory: join(directory, 'engine'), listen: '127.0.0.1:0' };
}

export async function call(url: string, method: string, path: string, body?: object): Promise<unknown> {
  const response = await fetch(`${url}/api/v1${path}`, {
    method,
    ...(body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
  return text === '' ? undefined : JSON.parse(text);
}

import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { openCluster, type Cluster, type OpenClusterOptions } from '../../src/index.js';

export const key = Buffer.alloc(32, 7).toString('base64');

export async function scratch(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'engram-open-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

export function opened(options: OpenClusterOptions): Cluster {
  const cluster = openCluster(options);
  onTestFinished(() => cluster.close(), 60_000);
  return cluster;
}

const givenPorts = new Set<number>();

export async function freeAddress(): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  if (givenPorts.has(port)) return freeAddress();
  givenPorts.add(port);
  return `127.0.0.1:${port}`;
}

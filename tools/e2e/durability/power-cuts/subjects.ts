/** What the drill writes to and reads from. */
import { join } from 'node:path';
import { openCluster } from '@engram/cluster';
import { startServerProcess } from '../../harness/server-process.js';

export const forms = ['one', 'three', 'server'] as const;

export interface Place {
  readonly form: (typeof forms)[number];
  readonly root: string;
  readonly peers: readonly string[];
}

export interface Subject {
  /** The process that writes the files. */
  readonly pid: number;
  set(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<string | undefined>;
  close(): Promise<unknown>;
}

const timeoutMs = 120_000;
const log = { info: () => undefined, warn: () => undefined, error: console.error };

/** Two levels are new, so that the names of both must be synced. */
export const directoryOf = (root: string, node: number): string => join(root, `machine-${node}`, 'data');
export const valueOf = (key: string): string => key.padEnd(700, `.${key}`);

/** @param absent The node of three that is not started. */
export async function openSubject({ form, root, peers }: Place, absent?: number): Promise<Subject> {
  if (form === 'server') return openServer(directoryOf(root, 0));
  const key = Buffer.alloc(32, 7).toString('base64');
  const clusters = (form === 'one' ? [{}] : peers.map((listen) => ({ peers, listen, key })))
    .map((options, node) => openCluster({ ...options, directory: directoryOf(root, node), partitions: 4, log }))
    .filter((_, node) => node !== absent);
  const close = (): Promise<unknown> => Promise.all(clusters.map((each) => each.close()));
  const stores = clusters.map((each) => each.store<string>());
  try {
    if (absent === undefined)
      await Promise.all(clusters.map((each) => each.ready({ signal: AbortSignal.timeout(timeoutMs) })));
    else await Promise.all(stores.map((store) => store.get('any', { timeoutMs })));
  } catch (error) {
    await close();
    throw error;
  }
  return {
    pid: process.pid,
    set: (name, value) => stores[0]!.set(name, value, { timeoutMs }),
    get: (name) => stores[0]!.get(name, { timeoutMs }),
    close,
  };
}

async function openServer(dataDirectory: string): Promise<Subject> {
  const environment = {
    ENGRAM_WAL_CHECKPOINT_EVERY_MS: '500',
    ENGRAM_WAL_RETAIN_BYTES: '0',
    ENGRAM_WAL_SEGMENT_BYTES: '6MiB',
    ENGRAM_WAL_GROUP_BYTES: '5MiB',
  };
  const server = await startServerProcess({ dataDirectory, environment });
  const url = `${server.url}/api/v1/memory`;
  return {
    pid: server.pid,
    async set(id, content) {
      const headers = { 'content-type': 'application/json' };
      const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify({ id, content }) });
      const text = await response.text();
      if (!response.ok) throw new Error(text);
    },
    get: async (id) => /"content":"([^"]*)"/.exec(await (await fetch(`${url}/${id}`)).text())?.[1],
    close: () => server.kill('SIGTERM'),
  };
}

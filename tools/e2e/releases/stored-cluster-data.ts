/** Has a release write the directories of `openCluster`, of one machine and of three nodes, and a dump. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Cluster, openCluster } from '@engram/cluster';
import { freePortRow } from '../harness/free-ports.js';
import { asAfterCrash, centuryMs, storedValues } from './stored-library-data.js';

type OpenCluster = typeof openCluster;

/** Opens the handles of a recorded directory. */
export const openRecorded = {
  machine: async (open: OpenCluster, directory: string): Promise<Cluster[]> => [open({ directory })],
  async nodes(open: OpenCluster, directory: string): Promise<Cluster[]> {
    const first = await freePortRow(6);
    const peers = [0, 2, 4].map((offset) => `127.0.0.1:${first + offset}`);
    const key = Buffer.alloc(32, 'recorded').toString('base64');
    return peers.map((listen, at) => open({ peers, key, listen, directory: join(directory, `${at}`) }));
  },
};

export async function runClusterCommand(checkout: string, ...args: string[]): Promise<void> {
  await promisify(execFile)(process.execPath, [join(checkout, 'packages/cluster/dist/open/command/main.js'), ...args]);
}

/** Some keys end up in checkpoints, and others only in the log. */
export async function writeClusterDirectories(open: OpenCluster, checkout: string, parent: string): Promise<object> {
  const contents: Record<string, object> = {};
  for (const [name, openHandles] of Object.entries(openRecorded)) {
    const directory = join(parent, name);
    const start = async (): Promise<{ cluster: Cluster; close: () => Promise<void> }> => {
      const handles = await openHandles(open, directory);
      await Promise.all(handles.map((each) => each.ready()));
      await handles[0]!.store().increment('visits', 1, { ttlMs: centuryMs });
      return { cluster: handles[0]!, close: async () => void (await Promise.all(handles.map((each) => each.close()))) };
    };
    const first = await start();
    for (const [key, value] of Object.entries({ ...storedValues, deleted: 1 }))
      await first.cluster.store('kinds').set(key, value);
    await first.close();
    const { cluster, close } = await start();
    await cluster.store('kinds').delete('deleted');
    await cluster.store('kinds').set('expired', 1, { ttlMs: 1_000 });
    contents[name] = {
      token: await cluster.lock('job', ({ token }) => token),
      version: (await cluster.store().getEntry('visits'))!.version,
    };
    if (name === 'machine')
      await runClusterCommand(checkout, 'dump', join(parent, 'store.dump'), '--directory', directory);
    await asAfterCrash(directory, close);
  }
  return contents;
}

/** Socket.IO between clients of 0.9.0 and of today, on nodes that roll from 0.9.0 to today. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { openCluster, type Cluster, type OpenClusterOptions } from '@engram/cluster';
import { socketIoAdapter } from '@engram/cluster/socket.io';
import { generateKey } from '@engram/swim';
import { Server } from 'socket.io';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

const today = { openCluster, socketIoAdapter };
const patiently = { timeout: 60_000 };
const ignore = (): void => undefined;

test('servers of Socket.IO on 0.9.0 and on today hear each other once and in order, while the nodes are upgraded', async () => {
  const dist = join(buildRelease(lastRelease), 'packages/cluster/dist');
  const load = (file: string): Promise<typeof today> => import(pathToFileURL(join(dist, file)).href);
  const released = { ...(await load('index.js')), ...(await load('adapters/socket-io.js')) };
  const scratch = await mkdtemp(join(tmpdir(), 'engram-messages-'));
  const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const common = { peers, key: generateKey(), partitions: 2, log: { info: ignore, warn: ignore, error: ignore } };
  const open = (build: typeof today, more?: OpenClusterOptions): Cluster => build.openCluster({ ...common, ...more });
  const openNode = (build: typeof today, at: number): Cluster => open(build, { directory: join(scratch, `${at}`) });
  const nodes = peers.map((_, at) => openNode(released, at));
  const builds = [released, today, today];
  const clients = builds.map((build) => open(build));
  onTestFinished(async () => {
    for (const clusters of [clients, nodes]) await Promise.all(clusters.map((cluster) => cluster.close()));
    await rm(scratch, { recursive: true });
  }, 60_000);
  await Promise.all([...nodes, ...clients].map((cluster) => cluster.ready()));

  const heard = builds.map(() => builds.map((): number[] => []));
  const servers = builds.map((build, at) =>
    new Server({ adapter: build.socketIoAdapter(clients[at]!) })
      .on('number', (from: number, number: number) => heard[at]![from]!.push(number))
      .on('size', (bytes: Buffer, respond: (length: number) => void) => respond(bytes.length)),
  );
  const streams = heard.flatMap((lists, to) => lists.filter((_, from) => from !== to));
  let sent = 0;
  const emitting = setInterval(() => {
    sent++;
    for (const [at, server] of servers.entries()) server.serverSideEmit('number', at, sent);
  }, 50);
  onTestFinished(() => clearInterval(emitting));
  /** On a busy machine a server may be late at the next hub and miss some, so only simulations demand every message. */
  async function awaitUnbrokenRun(): Promise<void> {
    const before = sent;
    const isUnbroken = (list: number[]): boolean => list.at(-10)! > before && list.at(-1)! - list.at(-10)! === 9;
    await expect.poll(() => streams.every(isUnbroken), patiently).toBe(true);
  }
  await awaitUnbrokenRun();
  for (const at of nodes.keys()) {
    await nodes[at]!.close();
    nodes[at] = openNode(today, at);
    await nodes[at].ready();
    await awaitUnbrokenRun();
  }
  for (const list of streams) expect(list).toEqual([...new Set(list)].sort((a, b) => a - b));
  for (const server of servers)
    expect(await server.serverSideEmitWithAck('size', Buffer.alloc(200_000))).toEqual([200_000, 200_000]);
  await clients[2]!.subscribe('t', ignore);
  await expect.poll(() => clients[1]!.publish('t', ''), patiently).toBe(1);
});

/** The ways in which clients reach a cluster of Engram or etcd. */
import { EngramClient } from '@engram/client';
import type { Corpus } from '../corpus.js';
import type { Requests } from '../http-connection.js';
import { expectAllStored, httpCallers } from '../http-load.js';
import { countMemories, recallOnce } from '../node-api.js';
import { usedSeconds } from '../node-cost.js';
import type { Caller, Load } from '../rounds.js';
import { shareOf } from '../write-series.js';
import { primariesOf, SPACES } from './engram-system.js';
import { keyOf } from './etcd-system.js';
import { GrpcConnection, grpcMessage } from './grpc-connection.js';
import { BULK_ITEMS, bulkBodies } from './memories.js';
import type { PeerCluster, PeerServer } from './peer-cluster.js';

export const CONNECTIONS = 64;

export function engramLoads(cluster: PeerCluster, corpus: Corpus) {
  const { servers, system } = cluster;
  const primaries = async (): Promise<number[]> =>
    servers.length === 1 ? SPACES.map(() => 0) : primariesOf(servers[0]!, SPACES);
  /** The bodies are for the spaces in turn. */
  const toPrimaries = async (
    requests: Requests,
    count: number,
    join = (bodies: Buffer[]) => bodies,
  ): Promise<Caller[]> => {
    const places = await primaries();
    return spread(
      servers.filter((_, at) => places.includes(at)),
      count,
      (server, share) => {
        const bodies = requests.bodies.filter((_, at) => servers[places[at % SPACES.length]!] === server);
        return httpCallers(server.url, { ...requests, bodies: join(bodies) }, share);
      },
    );
  };
  const writes = { ...system.writes, mayRefuse: true };
  const batches = { ...writes, path: '/api/v1/memory/batch', expectStatus: 200, check: expectAllStored };
  const drafts = writes.bodies.map(
    (body) => JSON.parse(body.toString()) as { memory_space: string; content: string; tags: string[] },
  );
  const indexAll = async (): Promise<unknown> =>
    Promise.all(
      (await primaries()).map((place, at) =>
        recallOnce(servers[place]!.url, SPACES[at]!, drafts[at]!.content.slice(0, 60)),
      ),
    );
  const client = new EngramClient({ url: servers.map(({ url }) => url) });
  let remembered = 0;
  const remember = async (): Promise<boolean> => {
    const { memory_space: space, content, tags } = drafts[remembered++ % drafts.length]!;
    await client.remember(content, { space, tags });
    return true;
  };
  const recalls = {
    path: '/api/v1/recall',
    expectStatus: 200,
    bodies: drafts.map(({ memory_space }, at) =>
      Buffer.from(JSON.stringify({ cue: { text: corpus.cue(at).text }, spaces: [memory_space], limit: 10 })),
    ),
  };
  const writing = (how: string, open: Load['open']): Load => ({ ...loadOn(cluster, how, open), finish: indexAll });
  return {
    any: writing('to any node', (count) => overHttp(servers, writes, count)),
    direct: writing('to the primary', (count) => toPrimaries(writes, count)),
    bulk: {
      ...writing(`batches of ${BULK_ITEMS}`, (count) => toPrimaries(batches, count, bulkBodies)),
      items: BULK_ITEMS,
    },
    client: writing('@engram/client', async (count) => Array.from({ length: count }, () => ({ ask: remember }))),
    recalls: loadOn(cluster, 'recalls at the primary', (count) => toPrimaries(recalls, count)),
    memoriesPerSpace: () => countMemories(servers[0]!.url, SPACES[0]!),
  };
}

export function etcdLoads(cluster: PeerCluster, memories: readonly Buffer[]) {
  const { servers, system } = cluster;
  const writes = { ...system.writes, mayRefuse: true };
  const puts = memories.map((value, at) => grpcMessage(Buffer.from(keyOf(at)), value));
  let sent = 0;
  const overGrpc = (members: readonly PeerServer[], count: number): Promise<Caller[]> =>
    spread(members, count, async ({ url }, share) => {
      const connection = await GrpcConnection.open(url, '/etcdserverpb.KV/Put');
      const caller = { ask: () => connection.call(puts[sent++ % puts.length]!), close: () => connection.close() };
      return Array.from({ length: share }, () => caller);
    });
  const leader = async (): Promise<PeerServer[]> => [servers[(await cluster.victim(0)).at]!];
  return {
    any: loadOn(cluster, 'to any member', (count) => overGrpc(servers, count)),
    direct: loadOn(cluster, 'to the leader', async (count) => overGrpc(await leader(), count)),
    gatewayAny: loadOn(cluster, 'JSON to any member', (count) => overHttp(servers, writes, count)),
    gatewayDirect: loadOn(cluster, 'JSON to the leader', async (count) => overHttp(await leader(), writes, count)),
  };
}

export function loadOn({ servers, system }: PeerCluster, how: string, open: Load['open']): Load {
  return {
    label: `${servers.length} × ${system.name}, ${how}`,
    cpuSeconds: () => servers.reduce((sum, server) => sum + usedSeconds(server), 0),
    open,
  };
}

function overHttp(servers: readonly PeerServer[], requests: Requests, count: number): Promise<Caller[]> {
  return spread(servers, count, ({ url }, share) => httpCallers(url, requests, share));
}

/** Shares the callers among the servers. Neighbours in the result have different servers. */
async function spread(
  servers: readonly PeerServer[],
  count: number,
  open: (server: PeerServer, share: number) => Promise<readonly Caller[]>,
): Promise<Caller[]> {
  const shares = await Promise.all(servers.map((server, at) => open(server, shareOf(count, servers.length, at))));
  return Array.from({ length: count }, (_, at) => shares[at % servers.length]![Math.floor(at / servers.length)]!);
}

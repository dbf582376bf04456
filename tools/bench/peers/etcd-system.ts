import { request } from 'undici';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { startEtcdMember } from '../../e2e/harness/local-servers.js';
import type { BenchContext } from '../bench-context.js';
import type { PeerServer, PeerSystem } from './peer-cluster.js';

/** Members with the default configuration. They get the same memories as Engram, each under a key of its own. */
export async function etcdSystem(
  world: Pick<BenchContext, 'directory'>,
  memories: readonly Buffer[],
  servers: number,
): Promise<PeerSystem> {
  const directories = Array.from({ length: servers }, () => world.directory());
  const clientPorts = await freePorts(servers);
  const peerPorts = Object.fromEntries((await freePorts(servers)).map((port, at) => [`member-${at + 1}`, port]));
  const writes = {
    path: '/v3/kv/put',
    expectStatus: 200,
    bodies: memories.map((value, at) => Buffer.from(JSON.stringify({ key: base64(keyOf(at)), value: base64(value) }))),
  };
  return {
    name: 'etcd',
    servers,
    writes,
    async start(at) {
      const { address, pid, stop } = await startEtcdMember({
        name: `member-${at + 1}`,
        dataDirectory: directories[at]!,
        clientPort: clientPorts[at]!,
        peerPorts,
      });
      return { url: `http://${address}`, pid, kill: stop };
    },
    // A member only answers at its start once it knows a leader.
    settled: () => Promise.resolve(),
    async victim(members) {
      const leads = await Promise.all(members.map(isLeader));
      if (!leads.includes(true)) throw new Error('no member of etcd says that it is the leader');
      return { at: leads.indexOf(true), writes };
    },
  };
}

export const keyOf = (at: number): string => `memories/${at}`;

const base64 = (bytes: Buffer | string): string => Buffer.from(bytes).toString('base64');

async function isLeader({ url }: PeerServer): Promise<boolean> {
  const { body } = await request(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' });
  const { leader, header } = (await body.json()) as { leader?: string; header: { member_id: string } };
  return leader === header.member_id;
}

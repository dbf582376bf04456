import { request } from 'undici';
import { clusterArguments, whenSettled } from '../../e2e/harness/cluster-processes.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import type { ServerOptions } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import type { WriteKind } from '../write-series.js';
import { memoryOfFixedSize } from './memories.js';
import type { PeerServer, PeerSystem } from './peer-cluster.js';

/** Enough that every node leads about a third of them. */
export const SPACES = Array.from({ length: 48 }, (_, at) => `space-${at}`);
/** A multiple of the spaces, which get them in turn. */
const MEMORIES = 4_800;

/** Nodes with the default configuration, which includes the preset `lan`, three copies and the ack level `quorum`. */
export async function engramSystem(
  world: BenchContext,
  servers: number,
  optionsOf: (at: number) => Pick<ServerOptions, 'from' | 'nodeArguments'> = () => ({}),
): Promise<PeerSystem & { readonly directories: readonly string[] }> {
  const directories = Array.from({ length: servers }, () => world.directory());
  const swimPorts = await freePorts(servers);
  const httpPorts = await freePorts(servers);
  const grpcPorts = await freePorts(servers);
  const writesOf = (spaces: readonly string[]): WriteKind => ({
    path: '/api/v1/memory',
    expectStatus: 201,
    bodies: Array.from({ length: MEMORIES }, (_, at) =>
      Buffer.from(memoryOfFixedSize(world.corpus, at, spaces[at % spaces.length]!)),
    ),
  });
  const inCluster = (at: number) => ({
    until: '/livez' as const,
    arguments: clusterArguments({ name: nameOf(at), swimPort: swimPorts[at]! }),
    environment: {
      ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${servers}`,
      ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: swimPorts.map((port) => `127.0.0.1:${port}`).join(','),
    },
  });
  return {
    name: 'Engram',
    servers,
    directories,
    writes: writesOf(SPACES),
    async start(at) {
      const server = await world.startNode(directories[at]!, {
        ports: { http: httpPorts[at]!, grpc: grpcPorts[at]! },
        ...optionsOf(at),
        ...(servers > 1 && inCluster(at)),
      });
      return { url: server.url, pid: server.pid, kill: (signal = 'SIGKILL') => server.kill(signal) };
    },
    settled: async (nodes) => (servers > 1 ? whenSettled(nodes) : undefined),
    /** The primary of one space, and writes to that space. */
    async victim(nodes, turn) {
      const space = turn % SPACES.length;
      return { at: (await primariesOf(nodes[0]!, SPACES))[space]!, writes: writesOf([SPACES[space]!]) };
    },
  };
}

const nameOf = (at: number): string => `node-${at + 1}`;

/** For each space, the place of its primary among the servers. */
export async function primariesOf({ url }: PeerServer, wanted: readonly string[]): Promise<number[]> {
  const { body } = await request(`${url}/api/v1/cluster/spaces`);
  const { spaces } = (await body.json()) as { spaces: readonly { space_id: string; primary_node: string }[] };
  return wanted.map((space) => {
    const found = spaces.find(({ space_id }) => space_id === space);
    if (found === undefined)
      throw new Error(`the space ${space} is not among the ${spaces.length} spaces of the cluster`);
    return Number(found.primary_node.slice('node-'.length)) - 1;
  });
}

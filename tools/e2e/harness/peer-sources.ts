/** The discovery sources that work without a cloud: what each needs, and how nodes are configured to use it. */
import { freePorts } from './free-ports.js';
import { missing, startDnsmasq, startEtcd, type LocalServer } from './local-servers.js';
import { missingMulticast } from './multicast.js';

export interface PeerSource {
  /** Environment of the nodes. It contains no node names, because discovery does not need them. */
  readonly environment: Readonly<Record<string, string>>;
  /** Absent if the source has no server that could be stopped. */
  readonly server?: LocalServer;
}

export interface PeerSourceKind {
  readonly name: 'static' | 'dns' | 'etcd' | 'multicast';
  /** Why the source is not available on this machine. */
  readonly missing: string | undefined;
  /** @param swimPorts the ports on 127.0.0.1 that the nodes will use */
  open(swimPorts: readonly number[]): Promise<PeerSource>;
}

const multicastGroup = '239.255.79.46';

export const peerSourceKinds: readonly PeerSourceKind[] = [
  {
    name: 'static',
    missing: undefined,
    open: async (swimPorts) => ({
      environment: { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: swimPorts.map((port) => `127.0.0.1:${port}`).join(',') },
    }),
  },
  {
    name: 'dns',
    missing: missing('dnsmasq'),
    async open(swimPorts) {
      const server = await startDnsmasq(serviceRecords(swimPorts));
      return {
        server,
        environment: {
          ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'dns',
          ENGRAM_CLUSTER_DISCOVERY_DNS_NAME: serviceName,
          ENGRAM_CLUSTER_DISCOVERY_DNS_RESOLVER: server.address,
        },
      };
    },
  },
  {
    name: 'etcd',
    missing: missing('etcd'),
    async open() {
      const server = await startEtcd();
      return {
        server,
        environment: {
          ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'etcd',
          ENGRAM_CLUSTER_DISCOVERY_ETCD_ENDPOINTS: server.address,
        },
      };
    },
  },
  {
    name: 'multicast',
    missing: await missingMulticast(multicastGroup),
    async open() {
      const [port] = (await freePorts(1)) as [number];
      return {
        environment: {
          ENGRAM_CLUSTER_DISCOVERY_SOURCES: 'multicast',
          ENGRAM_CLUSTER_DISCOVERY_MULTICAST_GROUP: `${multicastGroup}:${port}`,
          ENGRAM_CLUSTER_DISCOVERY_MULTICAST_INTERFACE: '127.0.0.1',
          ENGRAM_CLUSTER_DISCOVERY_MULTICAST_TTL: '0',
        },
      };
    },
  },
];

export const serviceName = '_engram._tcp.test';

/**
 * Lines of dnsmasq with an SRV record and an address for each port. They have the TTL of a usual zone, because
 * records with TTL 0 would be resolved every second.
 */
export function serviceRecords(swimPorts: readonly number[]): readonly string[] {
  return [
    'local-ttl=30',
    ...swimPorts.flatMap((port, at) => [
      `srv-host=${serviceName},n${at + 1}.test,${port}`,
      `host-record=n${at + 1}.test,127.0.0.1`,
    ]),
  ];
}

import { expect, test } from 'vitest';
import { resolveConfig } from './load.js';

const lan = 'cluster.swim.bind = "10.0.0.5:7946"\n';
const local = `${lan}server.http_bind = "127.0.0.1:7432"\n`;
const wildcard = 'cluster.swim.bind = "0.0.0.0:7946"\nserver.http_bind = "127.0.0.1:7432"\n';

test.each<[what: string, toml: string, peerHost: string | undefined, warned: readonly string[]]>([
  ['one machine', '', undefined, []],
  ['only an address for SWIM', lan, '10.0.0.5', ['server.http_bind']],
  ['only a port for gRPC', `${local}api.grpc_port = 9000`, '10.0.0.5', []],
  ['SWIM on all interfaces', `${wildcard}cluster.advertise = "10.0.0.5:7946"`, '0.0.0.0', []],
  ['SWIM advertised on loopback', `${wildcard}cluster.advertise = "127.0.0.1:7946"`, undefined, []],
  ['gRPC kept on loopback', `${local}server.grpc_bind = "localhost:50051"`, undefined, ['server.grpc_bind']],
  ['client keys without certificates', `${local}server.auth_mode = "keys"`, undefined, ['server.grpc_bind']],
  ['waived certificates', `${local}server.auth_mode = "keys"\ncluster.allow_plain_nodes = true`, '10.0.0.5', []],
  ['SWIM left on loopback', 'cluster.advertise = "10.0.0.5:7946"', undefined, ['cluster.swim.bind']],
  ['IPv4 advertised as IPv6', `${wildcard}cluster.advertise = "[fd00::5]:7946"`, '0.0.0.0', ['cluster.swim.bind']],
])(
  'with %s, nodes are accepted where that is safe, and unreachable addresses are named',
  (_, toml, peerHost, warned) => {
    const env = { ENGRAM_CLUSTER_ENABLED: 'true', ENGRAM_CLUSTER_SWIM_KEYS: `${'A'.repeat(43)}=` };
    const loaded = resolveConfig({ content: { name: 'engram.toml', text: toml }, env, flags: {} });
    expect([loaded.peerHost, loaded.warnings.map(({ key }) => key)]).toEqual([peerHost, warned]);
  },
);

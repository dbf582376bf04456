/** A run of netsim whose nodes have the configuration, the gRPC server and the readiness of the server. */
import { startGrpcServer } from '@engram/api/grpc';
import { resolveConfig } from '@engram/cli/config';
import type { Accept, Listen } from '@engram/cluster/internal/node';
import { patched } from '@engram/cluster/internal/simulation';
import { openNode, type NodeHost } from '@engram/engine/internal/open-node';
import type { Log } from '@engram/kernel';
import type { Server } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { openClusterKeys } from '../src/keys-file.js';
import { nodeOptions } from '../src/node-options.js';

// One application does not depend on another, so the simulator is imported by path.
const netsim = (file: string) => import(new URL(`../../netsim/src/${file}.ts`, import.meta.url).href);

interface Machine {
  readonly id: string;
  readonly swimAddress: string;
  readonly grpcAddress: string;
  readonly settings: { readonly partitions: number; readonly seeds: readonly string[] };
}

/** Takes every measurement, and keeps none. */
const metrics = new Proxy({}, { get: () => () => undefined }) as never;

async function serve(host: NodeHost, { id, swimAddress, grpcAddress, settings }: Machine, log: Log) {
  const text = `
server.grpc_bind = "${grpcAddress}"
server.allow_unauthenticated = true
[cluster]
enabled = true
bootstrap_expect = ${settings.seeds.length}
swim = { bind = "${swimAddress}", keys = ["${Buffer.alloc(32, 7).toString('base64')}"] }
discovery.static.seeds = ${JSON.stringify(settings.seeds)}
placement.partitions = ${settings.partitions}
`;
  const { config } = resolveConfig({ content: { name: 'simulated.toml', text }, env: {}, flags: {} });
  const { keyring } = openClusterKeys(config, log);
  const node = await openNode(host, nodeOptions(config, { host, metrics, log, keyring }));
  const grpc = await startGrpcServer({
    bind: grpcAddress,
    engine: node.engine,
    log,
    metrics,
    operationsFor: (caller) => node.routed!.for(caller),
    peers: node.replicated!,
    ports: { ...host, requestIdPrefix: id, makeServer: (_options, accept) => serverOfPeers(host.listen, accept!) },
  });
  void node.membership.join({ http: `${id}:7432`, grpc: grpcAddress, version: 'simulated' });
  return { node, closeGrpc: (graceMs: number) => grpc.close(graceMs) };
}

/** A gRPC server that only other nodes reach. Clients call the node directly. */
function serverOfPeers(listen: Listen, acceptPeer: Accept): Server {
  let close = (): void => undefined;
  const server: Pick<Server, 'addService' | 'bindAsync' | 'tryShutdown' | 'forceShutdown'> = {
    addService: () => undefined,
    bindAsync: (address, _credentials, bound) => {
      void listen(address, acceptPeer).then((listening) => {
        ({ close } = listening);
        bound(null, listening.port);
      });
    },
    tryShutdown: (closed) => {
      close();
      queueMicrotask(closed);
    },
    forceShutdown: () => close(),
  };
  return server as Server;
}

test('simulated servers keep what a quorum acknowledged while they stop, die and are cut off', async () => {
  const { EngramProcess } = await netsim('memories/engram-process');
  const { anyPlanOf, anyScenarioNamed, reportOf } = await netsim('any-run');
  onTestFinished(patched(EngramProcess.prototype, 'serve', () => serve));
  const faults = ['stop', 'kill', 'partition'];
  const missing = new Set(faults);
  // A seed need not pick every kind of fault.
  for (let seed = 1; seed <= 5 && missing.size > 0; seed += 1) {
    const choices = { seed: `${seed}`, nodes: 3, habits: ['reads', 'repeats'], faults };
    const { checks, verdict, facts } = await reportOf(anyPlanOf(anyScenarioNamed('memories-storm'), choices));
    expect(checks.flatMap(({ violations }: { violations: string[] }) => violations)).toEqual([]);
    expect(verdict).toBe('passed');
    for (const fact of Object.keys(facts)) missing.delete(fact);
  }
  expect([...missing]).toEqual([]);
});

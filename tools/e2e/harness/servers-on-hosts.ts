/** Real servers that form a cluster, each on a host of its own. */
import { spawn } from 'node:child_process';
import { join, resolve } from 'node:path';
import { clusterEnvironment } from './cluster-processes.js';
import type { SeparateHosts } from './separate-hosts.js';

/** The command line of the built server. */
export const engram = resolve(import.meta.dirname, '../../../apps/server/bin/engram.js');

/**
 * Starts `engram-1` and so on. They answer HTTP on port 7432 of loopback, and end with their hosts.
 *
 * @param environmentOf Further environment of a server, by the number of its host.
 * @returns the output of all servers so far
 */
export function startOnHosts(
  hosts: SeparateHosts,
  numbers: readonly number[],
  directory: string,
  environmentOf: (number: number) => Readonly<Record<string, string>> = () => ({}),
): () => string {
  const logs: string[] = [];
  for (const number of numbers) {
    const start = [engram, 'start', '--cluster-mode', 'distributed', '--node-id', `engram-${number}`];
    const [command, ...rest] = [...hosts.on(number), process.execPath, ...start] as const;
    const server = spawn(command!, [...rest, '--data-dir', join(directory, `${number}`)], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        ...process.env,
        ...clusterEnvironment,
        ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${numbers.length}`,
        ENGRAM_CLUSTER_SWIM_BIND: `${hosts.address(number)}:7946`,
        ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: numbers.map((each) => `${hosts.address(each)}:7946`).join(),
        ENGRAM_SERVER_GRPC_BIND: `${hosts.address(number)}:50051`,
        ENGRAM_SERVER_ALLOW_UNAUTHENTICATED: 'true',
        ...environmentOf(number),
      },
    });
    for (const stream of [server.stdout, server.stderr])
      stream.on('data', (text: Buffer) => void logs.push(`${number}: ${text.toString()}`));
  }
  return () => logs.join('');
}

import { once } from 'node:events';
import { createServer } from 'node:http';
import { OptionsError, type EngramError, type Log } from '@engram/kernel';
import { parseAddress } from '@engram/kernel/internal/core';
import { processLogOutput, stopSignals, unlessAborted } from '@engram/kernel/internal/node';
import { sleep, systemClock } from '@engram/kernel/node';
import type { Client } from '../client/client.js';
import { problemOf } from '../client/health.js';
import type { NodeStatus } from '../protocol/messages.js';

/** A status visits every partition, so a node that runs is asked less often. */
const checkEveryMs = { waiting: 1_000, running: 5_000 };

/** A name that ends in `_total` is that of a counter. */
const series: readonly (readonly [name: string, help: string, read: (status: NodeStatus) => number | boolean])[] = [
  ['ready', 'Whether this node has joined, has caught up, and serves calls.', ({ metrics }) => metrics.isReady],
  ['has_quorum', 'Whether a majority of the voters responds.', ({ metrics }) => metrics.hasQuorum],
  [
    'members_alive',
    'Nodes that are alive, this one included.',
    ({ members }) => members.filter(({ state }) => state === 'alive').length,
  ],
  ['clients', 'Open connections of clients.', ({ clients }) => clients],
  [
    'store_keys',
    'Keys in the replicas of this node. A follower counts the latest writes late.',
    ({ metrics }) => metrics.store.keys,
  ],
  ['store_bytes', 'Their bytes, as storeBytesMax counts them.', ({ metrics }) => metrics.store.bytes],
  ['partitions_primary', 'Partitions whose primary is this node.', ({ metrics }) => metrics.partitions.primary],
  [
    'partitions_under_replicated',
    'Partitions that lack a replica.',
    ({ metrics }) => metrics.partitions.underReplicated,
  ],
  [
    'partitions_without_majority',
    'Partitions that take no calls.',
    ({ metrics }) => metrics.partitions.withoutMajority,
  ],
  [
    'replication_lag_seconds',
    'The age of the oldest entry that a follower lacks.',
    ({ metrics }) => metrics.replication.lagSeconds,
  ],
  [
    'log_lines_dropped_total',
    'Log lines that were lost, because standard error was full, closed or not read.',
    () => processLogOutput().dropped,
  ],
];

/** Holds the directory until a signal. Resolves to false if the node fails, so that a supervisor starts it again. */
export async function runPlainNode(client: Client, http: string | undefined, log: Log): Promise<boolean> {
  const address = http === undefined ? undefined : parseAddress(http);
  if (http !== undefined && !address)
    throw new OptionsError('--http', `must be an address such as 0.0.0.0:9464, not ${http}`);
  const stopping = new AbortController();
  const { signal } = stopping;
  const server = createServer(({ url = '' }, response) => {
    void respond(url.split('?')[0]!, client)
      .catch(({ message }: Error) => [503, message] as const)
      .then(([code, body]) =>
        response.writeHead(code, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(`${body}\n`),
      );
  });
  if (address) await once(server.listen(address), 'listening');
  for (const name of stopSignals()) process.once(name, () => stopping.abort());
  let wasReady = false;
  const pauseMs = (): number => checkEveryMs[wasReady && client.metrics().holdsNode ? 'running' : 'waiting'];
  try {
    for (; !signal.aborted; await sleep(systemClock, pauseMs(), signal)) {
      const status = await unlessAborted(client.ask({ method: 'status' }), signal).catch((error: EngramError) => {
        if (!signal.aborted && !error.retryable) throw error;
      });
      if (!status || client.whyNoMember) continue;
      const { node, failure, metrics } = status;
      if (failure !== undefined || metrics.hasFailed) {
        log.error({ node, failure }, 'the node has failed, and stops');
        return false;
      }
      if (metrics.isReady && !wasReady)
        log.info(
          { node },
          client.metrics().holdsNode ? 'ready' : 'another process holds the directory; this one stands by',
        );
      wasReady ||= metrics.isReady;
    }
    return true;
  } finally {
    server.close().closeAllConnections();
  }
}

async function respond(path: string, client: Client): Promise<readonly [code: number, body: string]> {
  if (path === '/livez') return [200, 'alive'];
  if (path !== '/readyz' && path !== '/metrics') return [404, 'This node serves /livez, /readyz and /metrics.'];
  const status = await client.ask({ method: 'status' });
  if (client.whyNoMember) return [503, client.whyNoMember];
  if (path === '/readyz') return status.metrics.isReady ? [200, 'ready'] : [503, whyNotReady(status)];
  const lines = series.map(([short, help, read]) => {
    const name = `engram_node_${short}`;
    const type = name.endsWith('_total') ? 'counter' : 'gauge';
    return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${name} ${Number(read(status))}`;
  });
  return [200, lines.join('\n')];
}

function whyNotReady(status: NodeStatus): string {
  const { failure, waitsFor } = status;
  if (failure !== undefined) return failure;
  if (waitsFor !== undefined) return `waits for: ${waitsFor}`;
  return problemOf(status) ?? 'a write to its disk has failed';
}

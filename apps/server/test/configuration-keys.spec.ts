/** A key that is parsed, but not passed on, fails no other test. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keys, resolveConfig } from '@engram/cli/config';
import { Random } from '@engram/kernel';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { nodeOptions } from '../src/node-options.js';
import { startServer } from '../src/server.js';

const valueAt = (object, path) => path.split('.').reduce((inner, name) => inner[name], object);
const optionsOf = (config) => nodeOptions(config, { host: { random: Random.fromSeed(1) }, metrics: {} });
const defaults = resolveConfig({ env: { ENGRAM_CLUSTER_ENABLED: 'true' }, flags: {} }).config;

/** Skips the checks of the configuration. */
function configWith(values) {
  const config = structuredClone(defaults);
  for (const [path, value] of Object.entries(values))
    valueAt(config, path.replace(/\.\w+$/, ''))[path.split('.').at(-1)] = value;
  return config;
}

test.each([
  ['node.id', 'engine.nodeId'],
  ['query.timeout_ms', 'engine.recallTimeoutMs'],
  ['consolidation.interval_ms', 'engine.consolidateEveryMs'],
  ['wal.checkpoint_every_ms', 'engine.checkpointEveryMs'],
  ['wal.segment_bytes', 'engine.wal.segmentBytesMax'],
  ['wal.group_bytes', 'engine.wal.groupBytesMax'],
  ['wal.queue_bytes', 'engine.wal.queueBytesMax'],
  ['wal.retain_bytes', 'engine.wal.retainBytes'],
  ['memory.purge_after_ms', 'engine.purgeAfterMs'],
  ['memory.max_memories', 'engine.memory.maxMemories'],
  ['memory.max_spaces', 'engine.memory.maxSpaces'],
  ['memory.flush_every_ms', 'engine.memory.flushEveryMs'],
  ['memory.flush_at_operations', 'engine.memory.flushAtOperations'],
  ['network.max_message_size', 'cluster.replication.maxMessageBytes'],
  ['cluster.name', 'cluster.membership.cluster'],
  ['cluster.bootstrap_expect', 'cluster.membership.expect'],
  ['cluster.bootstrap_expect', 'cluster.replication.founding.expect'],
  ['cluster.join_timeout_ms', 'cluster.membership.joinTimeoutMs'],
  ['cluster.swim.preset', 'cluster.membership.preset'],
  ['cluster.swim.period_ms', 'cluster.membership.protocol.periodMs'],
  ['cluster.swim.timeout_ms', 'cluster.membership.protocol.timeoutMs'],
  ['cluster.swim.indirect_probes', 'cluster.membership.protocol.indirectProbes'],
  ['cluster.swim.suspicion_multiplier', 'cluster.membership.protocol.suspicionMult'],
  ['cluster.swim.gossip_interval_ms', 'cluster.membership.protocol.gossipMs'],
  ['cluster.swim.sync_interval_ms', 'cluster.membership.protocol.syncMs'],
  ['cluster.replication.factor', 'cluster.replication.founding.factor'],
  ['cluster.replication.ack', 'cluster.replication.founding.ack'],
  ['cluster.replication.ack', 'cluster.replication.ack'],
  ['cluster.replication.timeout_ms', 'cluster.replication.replication.ackTimeoutMs'],
  ['cluster.replication.batch_size', 'cluster.replication.replication.batchEntries'],
  ['cluster.replication.session_wait_ms', 'routing.sessionWaitMs'],
  ['cluster.placement.partitions', 'engine.partitions'],
  ['cluster.placement.partitions', 'cluster.replication.founding.partitions'],
  ['cluster.placement.strategy', 'cluster.replication.founding.strategy'],
  ['cluster.placement.zone', 'cluster.replication.zone'],
  ['cluster.placement.rack', 'cluster.replication.rack'],
  ['cluster.partition.policy', 'cluster.replication.founding.partition'],
  ['cluster.gossip.interval_ms', 'cluster.replication.compareEveryMs'],
])('%s reaches the node as %s', (key, option) => {
  expect(valueAt(optionsOf(configWith({ [key]: 77 })), option)).toBe(77);
});

/** These are only constructed, so nothing is asked. */
const services = {
  'cluster.coordinator': 'etcd',
  'cluster.coordination.endpoints': ['http://127.0.0.1:1'],
  'cluster.discovery.sources': ['dns', 'consul', 'etcd', 'kubernetes', 'aws', 'multicast'],
  'cluster.discovery.static.seeds': [{ host: '127.0.0.1', port: 1 }],
  'cluster.discovery.dns.name': 'localhost',
  'cluster.discovery.etcd.endpoints': ['http://127.0.0.1:1'],
  'cluster.discovery.etcd.username': 'ann',
  'cluster.discovery.etcd.password': 'secret',
  'cluster.discovery.aws.tag_value': 'a',
};

test('a server reads every key of its configuration', async () => {
  const unread = new Set(keys.keys());
  const watched = (table, prefix = '') =>
    new Proxy(
      { ...table },
      {
        get(_, name) {
          const path = prefix + name;
          unread.delete(path);
          return keys.has(path) ? table[name] : watched(table[name], `${path}.`);
        },
      },
    );
  const directory = mkdtempSync(join(tmpdir(), 'engram-keys-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const loaded = resolveConfig({ env: { ENGRAM_NODE_DATA_DIR: directory }, flags: { httpPort: '0', grpcPort: '0' } });
  const server = await startServer({ ...loaded, config: watched(loaded.config) }, pino({ level: 'silent' }));
  await server.close('the test is done');
  optionsOf(watched(configWith(services)));
  // The command line acts on these before it starts a server.
  const others = [...unread].filter((key) => !/^log\.|\.allow_|(password|token)_file$/.test(key));
  // The first is documented as ignored, and the second is read only with certificates.
  expect(others).toEqual(['network.connection_pool_size', 'cluster.tls.optional']);
});

import { ackLevels } from '@engram/memory';
import { Type } from 'typebox';
import { ClusterSummary } from './cluster.js';
import { Service } from './service.js';
import { oneOf, ref, Time } from './shared.js';

export const Health = Type.Object(
  {
    status: oneOf(
      ['healthy', 'degraded', 'no_quorum', 'failed'],
      '`failed` acknowledges no writes until a restart, `no_quorum` none until it reaches a majority again. `degraded` lacks something that `reasons` names: disk space, a cluster, replicas, or the service of a space.',
    ),
    node: Type.String(),
    version: Type.String(),
    uptime_ms: Type.Integer(),
    reasons: Type.Array(Type.String(), { description: 'Why the node is not healthy.' }),
    service: ref(Service),
    warnings: Type.Array(Type.String(), {
      description:
        'Problems that do not affect health: insecure settings, expiring or rejected certificates, models that are not ready, and the warnings of the cluster.',
    }),
    cluster: Type.Optional(ref(ClusterSummary)),
  },
  { $id: 'Health', description: 'The health of the node, with reasons.' },
);

export const Readiness = Type.Object(
  {
    ready: Type.Boolean(),
    reasons: Type.Array(Type.String()),
    replicas_filling: Type.Optional(Type.Integer({ description: 'Replicas that the node is still getting, if any.' })),
  },
  { $id: 'Readiness', description: 'Whether requests should be sent here, and why not.' },
);

export const SystemStatus = Type.Object(
  {
    node: Type.String(),
    version: Type.String(),
    status: oneOf(['healthy', 'degraded', 'no_quorum', 'failed'], 'As in the health report.'),
    reasons: Type.Array(Type.String()),
    service: ref(Service),
    warnings: Type.Array(Type.String(), { description: 'As in the health report.' }),
    durability: Type.Object(
      {
        ack: oneOf(ackLevels, 'The ack level of a write if neither its request nor its space names one.'),
        copies: Type.Integer({
          description: 'The lowest replica count of any partition; 0 while the node has no cluster to write to.',
        }),
        copies_wanted: Type.Integer({
          description: 'The primary and as many replicas as the replication factor says.',
        }),
      },
      { description: 'The durability of writes on this node.' },
    ),
    started_at: Time('When this process began to serve.'),
    uptime_ms: Type.Integer(),
    memories: Type.Integer(),
    spaces: Type.Integer(),
    data_bytes: Type.Integer({ description: 'Log and store on disk.' }),
    data_directory: Type.String(),
    log: Type.Object({
      state: oneOf(['accepting', 'full', 'failed', 'closed'], 'Whether the write-ahead log takes writes.'),
      reason: Type.Optional(Type.String()),
      first_lsn: Type.Integer(),
      next_lsn: Type.Integer(),
      durable_lsn: Type.Integer(),
      applied_lsn: Type.Integer({ description: 'Visible to reads up to here.' }),
      checkpointed_lsn: Type.Integer({ description: 'Durable in the store up to here.' }),
      segments: Type.Integer(),
      bytes: Type.Integer(),
      queued_bytes: Type.Integer(),
    }),
    peers: Type.Object(
      { alive: Type.Integer(), suspect: Type.Integer(), dead: Type.Integer(), left: Type.Integer() },
      { description: 'Other nodes, by state. A single node has none.' },
    ),
    models: Type.Array(
      Type.Object({
        role: oneOf(['embedder', 'reranker'], 'The key of `memory` that names it.'),
        name: Type.String(),
        state: oneOf(['loading', 'ready', 'failed'], 'One that failed is tried again every minute.'),
        memories_without_vector: Type.Optional(
          Type.Integer({
            description: 'For the embedder: the memories of this node that are found by their words only.',
          }),
        ),
      }),
      { description: 'The local models of this node.' },
    ),
  },
  { $id: 'SystemStatus', description: 'The node at a glance.' },
);

export const systemSchemas = [ClusterSummary, Service, Health, Readiness, SystemStatus] as const;

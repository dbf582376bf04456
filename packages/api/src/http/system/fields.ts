import { peersOf, type Membership } from '@engram/cluster/internal/membership';
import type { PlacementView } from '@engram/cluster/internal/node';
import type { EngineStatus } from '@engram/engine/internal/node';
import { durabilityOf, nodeHealthOf } from '../../health/node-health.js';
import { clusterSummaryFields } from '../cluster/fields.js';
import { formatTimestamp } from '@engram/common/rfc3339';
import type { Wire } from '../types.js';

export function healthFields(
  status: EngineStatus,
  membership: Membership,
  placement: PlacementView,
): Omit<Wire<'Health'>, 'warnings'> {
  const { nodeId, version, uptimeMs } = status;
  const health = nodeHealthOf(status.health, membership, placement);
  return {
    status: health.status,
    node: nodeId,
    version,
    uptime_ms: uptimeMs,
    reasons: [...health.reasons],
    ...(membership.mode === 'single' ? {} : { cluster: clusterSummaryFields(membership, placement) }),
  };
}

export function statusFields(
  status: EngineStatus,
  membership: Membership,
  placement: PlacementView,
): Omit<Wire<'SystemStatus'>, 'warnings' | 'models'> {
  const { log, store } = status;
  const { ack, copies, copiesWanted } = durabilityOf(placement, membership);
  const health = nodeHealthOf(status.health, membership, placement);
  return {
    node: status.nodeId,
    version: status.version,
    status: health.status,
    reasons: [...health.reasons],
    durability: { ack, copies, copies_wanted: copiesWanted },
    started_at: formatTimestamp(status.startedAtMs),
    uptime_ms: status.uptimeMs,
    memories: status.memories,
    spaces: status.spaces,
    data_bytes: log.bytes + store.bytes,
    data_directory: status.dataDirectory,
    log: {
      state: log.state,
      ...(log.reason === undefined ? {} : { reason: log.reason }),
      first_lsn: log.firstLsn,
      next_lsn: log.nextLsn,
      durable_lsn: log.durableLsn,
      applied_lsn: status.appliedLsn,
      checkpointed_lsn: status.durableAppliedLsn,
      segments: log.segments,
      bytes: log.bytes,
      queued_bytes: log.queuedBytes,
    },
    peers: peersOf(membership),
  };
}

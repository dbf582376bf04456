import { peersOf } from '@engram/cluster/internal/membership';
import type { Account } from '@engram/engine/internal/node';
import type { SpaceId } from '@engram/kernel';
import { durabilityOf } from '../../health/node-health.js';
import { clusterSummaryFields } from '../cluster/fields.js';
import { serviceFields, type Asker, type ShownNode } from '../cluster/service.js';
import { formatTimestamp } from '@engram/common/rfc3339';
import type { Wire } from '@engram/contract/wire';

/** The list of `space/id` in the reason that `damageOf` of the engine gives. */
const damagedMemories = /(?<=damaged on the disk of this node: )[^;]+/;

/** A key learns only of the damaged memories in spaces that it may see. */
export function reasonsFor({ reasons }: Pick<Account, 'reasons'>, asker: Asker): string[] {
  if (!asker) return [...reasons];
  const isVisible = (name: string): boolean => asker.may('describe') && asker.sees(name.split('/')[0] as SpaceId);
  const visibleIn = (list: string): string => {
    const names = list.split(', ').map((name) => (isVisible(name) ? name : '…'));
    return [...new Set(names)].join(', ');
  };
  return reasons.map((reason) => reason.replace(damagedMemories, visibleIn));
}

export function healthFields(account: Account, node: ShownNode, asker: Asker): Omit<Wire<'Health'>, 'warnings'> {
  const { engine, membership, placement } = node;
  const { nodeId, version, uptimeMs } = engine.status();
  return {
    status: account.status,
    node: nodeId,
    version,
    uptime_ms: uptimeMs,
    reasons: reasonsFor(account, asker),
    service: serviceFields(account, node, asker),
    ...(membership.mode === 'single' ? {} : { cluster: clusterSummaryFields(account, membership, placement) }),
  };
}

export function statusFields(
  account: Account,
  node: ShownNode,
  asker: Asker,
): Omit<Wire<'SystemStatus'>, 'warnings' | 'models'> {
  const { engine, membership, placement } = node;
  const status = engine.status();
  const { log, store } = status;
  const { ack, copies, copiesWanted } = durabilityOf(placement, membership);
  return {
    node: status.nodeId,
    version: status.version,
    status: account.status,
    reasons: reasonsFor(account, asker),
    service: serviceFields(account, node, asker),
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

/** Which part of its log a node still needs. The methods of `ReplicationCore` with these names describe the results. */
import type { NodeId } from '@engram/kernel';
import { lsn, type Lsn } from '../lsn.js';
import type { ReplicationContext } from './context.js';
import type { Peers } from './peers.js';

export function retainFrom(shared: ReplicationContext, nextLsn: Lsn): { readonly needed: Lsn; readonly mustKeep: Lsn } {
  let needed: Lsn = nextLsn;
  let mustKeep: Lsn = nextLsn;
  const lower = (a: Lsn, b: Lsn | undefined): Lsn => (b === undefined || a < b ? a : b);
  for (const copy of shared.replicas.values()) {
    // 0 stands for entries that the log has released, and later ones may be anywhere in it.
    mustKeep = lower(mustKeep, copy.diverged.lsn === 0 ? lsn(1) : copy.diverged.lsn);
    // Entries without a quorum may still diverge. Only the log has them in a form that can be offered to the
    // primary.
    if (copy.committed < copy.durable) mustKeep = lower(mustKeep, copy.logIndex.from(copy.committed + 1));
    for (const { acked } of copy.reign?.cursors.values() ?? [])
      if (acked < copy.durable) needed = lower(needed, copy.logIndex.floor(acked + 1));
  }
  return { needed: lower(needed, mustKeep), mustKeep };
}

export function neededByFollowers(shared: ReplicationContext, nextLsn: Lsn): Lsn {
  let needed: number = nextLsn;
  for (const { reign, durable, logIndex } of shared.replicas.values())
    for (const { acked } of reign?.cursors.values() ?? [])
      if (acked < durable) needed = Math.min(needed, logIndex.searchFrom(acked + 1) ?? 0);
  return lsn(needed);
}

export function slowestFollower(
  shared: ReplicationContext,
  peers: Peers,
): { readonly node: NodeId; readonly lsn: Lsn } | undefined {
  let slowest: { readonly node: NodeId; readonly lsn: Lsn } | undefined;
  for (const { reign, durable, logIndex } of shared.replicas.values())
    for (const { node, acked } of reign?.cursors.values() ?? []) {
      if (acked >= durable || peers.get(node)?.storage === undefined) continue;
      const at = logIndex.from(acked + 1);
      if (at !== undefined && at < (slowest?.lsn ?? Infinity)) slowest = { node, lsn: at };
    }
  return slowest;
}

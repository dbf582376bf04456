import { EpochHistory, type ReplicationStart } from '@engram/replication/core';
import type { ReplicaEnd } from './partition-plan.js';

/** The positions that the replicas of a stopped node would report in a failover, by partition. */
export function storedEnds(start: Pick<ReplicationStart, 'records' | 'entries'>): ReadonlyMap<number, ReplicaEnd> {
  const records = new Map([...start.records].map((record) => [record.partition, record]));
  const logs = new Map(
    [...records].map(([partition, { lineage, seq }]) => [partition, new EpochHistory(lineage, seq)]),
  );
  for (const { lsn, entry } of start.entries) {
    // The record has the earlier entries, except those that have diverged.
    if (lsn <= (records.get(entry.partition)?.lsn ?? 0)) continue;
    if (!logs.has(entry.partition)) logs.set(entry.partition, new EpochHistory());
    logs.get(entry.partition)!.extend(entry.epoch);
  }
  return new Map(
    [...logs].map(([partition, log]) => {
      const { promised = 0, refillTo = 0, seq, awaited, awaitsEntries } = records.get(partition) ?? {};
      const facts = { promised: Math.max(promised, log.epoch), ...(log.seq < refillTo && { isStale: true }) };
      if (awaited && log.seq < awaited.to) log.cut(awaited.after - 1);
      else if (awaitsEntries && log.seq === seq) log.cut(seq - 1);
      return [partition, { ...log.end, ...facts }];
    }),
  );
}

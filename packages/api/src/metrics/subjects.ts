/** The sections of `docs/metrics.md`. A metric belongs to the first one that matches its name. */

export interface Subject {
  readonly title: string;
  readonly names: RegExp;
  /** What an operator does about these metrics, in Markdown. */
  readonly advice: string;
}

export const subjects: readonly Subject[] = [
  {
    title: 'Health',
    names: /^engram_(?:up|warning|build_info)$/,
    advice:
      'If a node is down, [check its disk and restart it](operations/troubleshooting.md#a-node-is-down). For a warning, read its text in `/health`.',
  },
  {
    title: 'What is served',
    names: /^engram_(?:health|unserved_|indispensable_)/,
    advice:
      'If calls are not served, `engram status` names the nodes and the cause; see [what works](operations/what-works.md).',
  },
  {
    title: 'Requests',
    names: /^engram_(?:operations?_|batch_|router_|query_partial)/,
    advice:
      'If errors grow, [look up their code](operations/troubleshooting.md#requests-fail). If retries, fallbacks or partial recalls go on, [find the missing node](operations/no-quorum.md).',
  },
  {
    title: 'Latency and load',
    names: /^engram_(?:event_loop|memory_operation|forwarded|store_pending|queue|query|wal_fsync|wal_queued)/,
    advice:
      'If these stay high, [find out whether the disk or the CPU is the limit](operations/troubleshooting.md#responses-are-slow).',
  },
  {
    title: 'Access',
    names: /^engram_(?:tls_|auth_|http_refused|cluster_refusals)/,
    advice:
      '[Renew a certificate](operations/tls.md#renew-certificates) that expires or is refused. If refusals grow, check the [keys of clients](operations/keys.md) or [of nodes](operations/tls.md#what-a-refusal-means).',
  },
  {
    title: 'Size and RAM',
    names: /^engram_(?:memories$|spaces|store_bytes|ram_)/,
    advice: 'Before a node reaches a limit, [add RAM or nodes](operations/capacity.md), or forget memories.',
  },
  {
    title: 'Disk',
    names: /^engram_(?:disk_|wal_|store_unflushed|purge_|cluster_lacks_room)/,
    advice:
      'If space runs out or the store falls behind, [make room](operations/disk-full.md). If a purge is overdue, [find what holds it up](operations/troubleshooting.md#a-purge-is-held-up).',
  },
  {
    title: 'Backups',
    names: /^engram_backup_/,
    advice: 'If backups fail or grow old, remove the cause and [make one](operations/backup-and-restore.md).',
  },
  {
    title: 'Quorum',
    names:
      /^engram_(?:cluster_(?:members|quorum|coordinator|partitioned|minority|joined)|provisional|memory_conflicts)/,
    advice:
      'If nodes are missing, [start them or repair the network](operations/no-quorum.md). Afterwards, [resolve any conflicts](operations/troubleshooting.md#several-memories-under-one-id).',
  },
  {
    title: 'Placement',
    names: /^engram_cluster_(?:epoch|imbalance|under_replicated|stalled|moves|partitions)/,
    advice:
      'If replicas stay missing or uneven, [see what blocks their moves](operations/change-a-cluster.md#balance).',
  },
  {
    title: 'Replication lag',
    names: /^engram_replication_/,
    advice: 'If the lag does not fall, [find the slow node](operations/troubleshooting.md#a-replica-is-behind).',
  },
  {
    title: 'Damage and repairs',
    names: /^engram_(?:memory_damaged|cluster_divergence|cluster_records|gossip_)/,
    advice: 'If damage or differences persist, [compare the replicas](operations/troubleshooting.md#replicas-differ).',
  },
  {
    title: 'Discovery',
    names: /^engram_discovery_/,
    advice:
      'If lookups fail or find no peers, [correct the source](operations/troubleshooting.md#nodes-do-not-find-each-other).',
  },
  {
    title: 'Membership',
    names: /^engram_swim_/,
    advice:
      'If probes fail, [check the ports and keys](operations/troubleshooting.md#nodes-do-not-find-each-other). If running nodes are suspected, look for a busy CPU.',
  },
  {
    title: 'Background work',
    names: /^engram_(?:consolidation_|memories_without_vector|trace_spans|log_lines)/,
    advice:
      'Patterns and vectors catch up by themselves. If spans are lost, check the [collector](operations/tracing.md), or lower `tracing.sample`. If log lines are dropped, check [what takes the log](operations/monitoring.md#collect-logs).',
  },
];

export function subjectOf(metric: string): Subject {
  const subject = subjects.find(({ names }) => names.test(metric));
  if (subject === undefined) throw new Error(`${metric} has no advice. Add it to a subject in metrics/subjects.ts.`);
  return subject;
}

/** The cluster as the node that answers sees it, for the picture and the list. */
import type { ClusterEvent, EngramError } from '@engram/client';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Wire } from '@engram/contract/wire';
import { errorOf } from './errors.js';
import { ask, memory } from './node.js';

/** A node as another one sees it. */
export interface ClusterNode {
  readonly id: string;
  readonly state: Wire<'ClusterNode'>['state'];
  /** Whether it is the node that answers. */
  readonly isSelf: boolean;
  /** Whether an operator moves its work away. */
  readonly isLeaving: boolean;
  readonly isInMinorityMode: boolean;
  /** Why it cannot act as a primary or as a replica. */
  readonly fault: string | undefined;
  readonly version: string | undefined;
  /** How many partitions it leads, and has. */
  readonly leads: number;
  readonly copies: number;
  /** How far it is behind the node that answers. Unknown of that node itself. */
  readonly behind?: { readonly entries: number; readonly seconds: number };
}

export interface Cluster {
  readonly name: string | undefined;
  readonly runsAlone: boolean;
  readonly isForming: boolean;
  readonly hasMajority: boolean;
  /** Whether the node knows where the partitions are. */
  readonly hasMap: boolean;
  readonly status: Wire<'ClusterHealth'>['status'];
  readonly service: Wire<'ClusterHealth'>['service'];
  /** What nodes report of themselves, such as a stalled disk. */
  readonly problems: readonly string[];
  readonly partitions: number;
  /** How many disks should have each memory, and how many partitions are on fewer. */
  readonly copies: number;
  readonly lackCopies: number;
  /** By id, so that each keeps its place in the picture, whichever node answers. */
  readonly nodes: readonly ClusterNode[];
}

export async function readCluster(signal: AbortSignal): Promise<Cluster> {
  const [health, replication, table] = await Promise.all([
    ask<Wire<'ClusterHealth'>>('/api/v1/cluster/health', { signal }),
    ask<Wire<'ReplicationStatus'>>('/api/v1/cluster/replication/status', { signal }),
    ask<Wire<'Partitions'>>('/api/v1/cluster/partitions', { signal }),
  ]);
  const partitions = table.map(({ primary, replicas }) => [primary, ...replicas]);
  const nodes = health.nodes.map(({ id, self, state, roster, version, minority_mode }): ClusterNode => {
    const replica = replication.replicas.find(({ replica_node }) => replica_node === id);
    return {
      id,
      state,
      isSelf: self,
      isLeaving: roster === 'draining' || roster === 'decommissioning',
      isInMinorityMode: minority_mode === true,
      fault: health.service.faults.find(({ node }) => node === id)?.cause,
      version,
      leads: partitions.filter(([primary]) => primary === id).length,
      copies: partitions.filter((replicas) => replicas.includes(id)).length,
      ...(replica && { behind: { entries: replica.lag_entries, seconds: replica.lag_seconds } }),
    };
  });
  const withoutRoom = health.without_room?.map(({ node, reason }) => `${node} has no room: ${reason}`) ?? [];
  return {
    name: health.cluster,
    runsAlone: health.mode === 'single',
    isForming: health.state === 'forming',
    hasMajority: health.quorum,
    hasMap: replication.state === 'replicating',
    status: health.status,
    service: health.service,
    problems: [...(health.problems ?? []), ...withoutRoom],
    partitions: replication.partitions,
    copies: replication.copies,
    lackCopies: health.under_replicated,
    nodes: nodes.sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true })),
  };
}

/** An event in words. */
export interface News {
  readonly key: number;
  readonly atMs: number;
  readonly text: string;
  readonly isBad: boolean;
}

const newsMax = 200;

/** What has happened since the page was opened, latest first. A node that runs alone has no events. */
export function useNews(hasEvents: boolean): { readonly news: readonly News[]; readonly error?: EngramError } {
  const [news, setNews] = useState<readonly News[]>([]);
  const keys = useRef(0);
  const [error, setError] = useState<EngramError>();
  useEffect(() => {
    if (!hasEvents) return;
    setError(undefined);
    const ended = new AbortController();
    const follow = async (): Promise<void> => {
      for await (const event of memory.events({ signal: ended.signal })) {
        const told = newsOf(event, keys.current++);
        if (told) setNews((before) => [told, ...before].slice(0, newsMax));
      }
    };
    follow().catch((problem: unknown) => ended.signal.aborted || setError(errorOf(problem)));
    return () => ended.abort();
  }, [hasEvents]);
  return { news, ...(error && { error }) };
}

/** `assignment-changed` and the like are told with their detail. `updated` and `members` are no news for people. */
const sentences: Readonly<Record<string, string>> = {
  joined: 'joined',
  restarted: 'started again',
  suspect: 'does not answer',
  recovered: 'answers again',
  dead: 'is dead',
  left: 'was stopped',
  forgotten: 'was gone for so long that it is forgotten',
  isolated: 'reaches no other node',
  rejoined: 'reaches other nodes again',
  formed: 'formed the cluster',
  'foreign-cluster': 'met a node of another cluster',
  'lease-held': 'may take writes',
  'lease-lost': 'may not take writes, because it does not reach a majority',
  'minority-mode-on': 'takes no writes, because an operator said so',
  'minority-mode-off': 'takes writes again',
  'replica-lagging': 'has a replica that fell behind',
  'replica-caught-up': 'has a replica that caught up',
};
const bad = new Set(['suspect', 'dead', 'isolated', 'foreign-cluster', 'lease-lost', 'replica-lagging']);

function newsOf({ type, data }: ClusterEvent, key: number): News | undefined {
  const { at, node, detail } = data as Wire<'ClusterEvent'>;
  const told = { key, atMs: Date.parse(at), isBad: bad.has(type) };
  if (type === 'assignment-changed') {
    // The first part is the version of the map.
    const changes = detail?.split(': ').slice(1).join(': ');
    return changes === undefined || changes === '' ? undefined : { ...told, text: changes };
  }
  const words = sentences[type];
  return words === undefined ? undefined : { ...told, text: `${node.id} ${words}` };
}

/** The cluster: a picture, what happens, and each node in words. */
import type { Wire } from '@engram/contract/wire';
import { readCluster, useNews, type Cluster as State, type ClusterNode, type News } from './cluster-state.js';
import { counted, Problem, Shown } from './common.js';
import { sentence } from './errors.js';
import { isSilent, useLoaded, useReloadAfter } from './loading.js';
import { ask } from './node.js';
import { Picture } from './picture.js';
import { Buttons, Counter, usePlayground, type Playground } from './playground.js';

const stateEveryMs = 2_000;
const spacesEveryMs = 10_000;
const spacesRead = 1_000;

export function Cluster() {
  const state = useLoaded(['cluster', 'state'], readCluster, stateEveryMs);
  const leaders = useLoaded(['cluster', 'leaders'], readLeaders, spacesEveryMs);
  const { news, error } = useNews(state.answer?.runsAlone === false && !isSilent.value);
  useReloadAfter(news, 'cluster');
  const playground = usePlayground();
  const show = (cluster: State) => (
    <>
      {state.isOutdated ? <Unknown /> : <Summary cluster={cluster} />}
      {playground && <Counter playground={playground} />}
      <div class="views">
        <figure>
          <Picture cluster={cluster} />
          {cluster.hasMap && (
            <figcaption>Each node shows how many of the {cluster.partitions} partitions it leads.</figcaption>
          )}
        </figure>
        <ul class="nodes" aria-label="Nodes">
          {cluster.nodes.map((node) => (
            <Node
              key={node.id}
              node={node}
              cluster={cluster}
              spaces={(leaders.isOutdated ? undefined : leaders.answer?.get(node.id)) ?? []}
              playground={playground}
            />
          ))}
        </ul>
      </div>
      <section class="news" aria-label="Events">
        <h2>What happens</h2>
        {cluster.runsAlone ? (
          <p class="soft">
            Nothing, because this node runs alone. In a clone of Engram, <code>npm run cluster</code> starts three that
            work together.
          </p>
        ) : error ? (
          <Problem error={error} />
        ) : (
          <NewsList news={news} />
        )}
      </section>
    </>
  );
  return <Shown loaded={state}>{show}</Shown>;
}

/** The spaces that each node leads, the largest first. Of very many, only the first page. */
async function readLeaders(signal: AbortSignal): Promise<ReadonlyMap<string, readonly string[]>> {
  const { spaces } = await ask<Wire<'SpacesAnswer'>>(`/api/v1/spaces?limit=${spacesRead}`, { signal });
  const led = new Map<string, string[]>();
  for (const { space, primary } of [...spaces].sort((a, b) => b.memories - a.memories))
    led.set(primary, [...(led.get(primary) ?? []), space]);
  return led;
}

function Unknown() {
  return (
    <div class="health unknown" role="status">
      <h2>The state is unknown</h2>
      <p>Whether reads and writes work cannot be seen from here now.</p>
    </div>
  );
}

const looks = { healthy: 'well', degraded: 'fair', critical: 'poor' } as const;

/** Shows the node's account of what works, and judges nothing itself. */
function Summary({ cluster }: { readonly cluster: State }) {
  const { nodes, runsAlone, hasMap, status, service, problems, copies, lackCopies, partitions } = cluster;
  const self = nodes.find(({ isSelf }) => isSelf)!;
  return (
    <div class={`health ${looks[status]}`} role="status">
      <h2>{titleOf(cluster, self.id)}</h2>
      <p>
        <b>{service.summary}</b> {service.after_loss}
      </p>
      {service.limits.map(({ summary, names }) => (
        <p key={summary} class="bad">
          {sentence(summary)} {names.length > 0 && `This includes ${names.join(', ')}.`}
        </p>
      ))}
      <p class="soft">
        {lackCopies > 0 && `${lackCopies} of ${partitions} partitions are on fewer than ${copies} disks. `}
        {runsAlone && 'Each memory is on one disk.'}
        {hasMap && status === 'healthy' && `Each memory is on ${counted(copies, 'disk')}. `}
        {!runsAlone && `As ${self.id} sees it.`}
      </p>
      {problems.map((problem) => (
        <p key={problem} class="bad">
          {problem}
        </p>
      ))}
    </div>
  );
}

function titleOf({ nodes, runsAlone, isForming, hasMajority, service }: State, self: string): string {
  if (runsAlone) return 'One node, which runs alone';
  if (isForming) return `${self} belongs to no cluster yet`;
  if (!hasMajority) return `${self} waits for a majority`;
  const working = nodes.filter(({ state, fault }) => state === 'alive' && fault === undefined).length;
  const isAll = working === nodes.length && service.faults.length === 0;
  return `${isAll ? `All ${nodes.length}` : `${working} of ${nodes.length}`} nodes are in service`;
}

function NewsList({ news }: { readonly news: readonly News[] }) {
  if (news.length === 0) return <p class="soft">Nothing since you opened this page.</p>;
  return (
    <div role="log" tabIndex={0} aria-label="Events, latest first">
      <ol>
        {news.map(({ key, atMs, text, isBad }) => (
          <li key={key}>
            <time>{new Date(atMs).toLocaleTimeString('en-GB')}</time>
            <span class={isBad ? 'bad' : ''}>{text}</span>
          </li>
        ))}
      </ol>
    </div>
  );
}

function Node({
  node,
  cluster: { runsAlone, hasMap, hasMajority },
  spaces,
  playground,
}: {
  readonly node: ClusterNode;
  readonly cluster: State;
  /** Those that it leads. */
  readonly spaces: readonly string[];
  readonly playground: Playground | undefined;
}) {
  const takesWrites = node.fault === undefined && hasMajority && (runsAlone || hasMap);
  return (
    <li class={node.state}>
      <h3>
        {node.id} <span class="state">{stateOf(node)}</span>
      </h3>
      <p class="soft">
        {hasMap && workOf(node)} {takesWrites && spaces.length > 0 && ledSpaces(spaces)}
      </p>
      {node.state === 'alive' && node.fault !== undefined && <p class="bad">{sentence(node.fault)}</p>}
      {playground && <Buttons playground={playground} id={node.id} />}
    </li>
  );
}

function stateOf({ isLeaving, isInMinorityMode, state }: ClusterNode): string {
  if (isLeaving) return 'is being emptied';
  return isInMinorityMode && state === 'alive' ? 'in minority mode' : state;
}

function workOf({ leads, copies, behind, state }: ClusterNode): string {
  if (state !== 'alive') return `Its replicas of ${counted(copies, 'partition')} are out of reach.`;
  const work = `Leads ${leads} and follows in ${copies - leads} partitions.`;
  if (!behind) return work;
  const { entries, seconds } = behind;
  return entries === 0
    ? `${work} Up to date.`
    : `${work} ${counted(entries, 'entry', 'entries')} behind, for ${seconds.toFixed(1)} s.`;
}

const namedSpaces = 4;

function ledSpaces(spaces: readonly string[]): string {
  const more = spaces.length - namedSpaces;
  return `Takes the writes of ${spaces.slice(0, namedSpaces).join(', ')}${more > 0 ? ' and more' : ''}.`;
}

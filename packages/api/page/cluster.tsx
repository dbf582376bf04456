/** The cluster: a picture, what happens, and each node in words. */
import type { Wire } from '../src/http/types.js';
import { readCluster, useNews, type Cluster as State, type ClusterNode, type News } from './cluster-state.js';
import { counted, Problem } from './common.js';
import { ask } from './node.js';
import { Picture } from './picture.js';
import { Buttons, Counter, usePlayground, type Playground } from './playground.js';
import { useLoaded } from './state.js';

const stateEveryMs = 2_000;
const spacesEveryMs = 10_000;
const spacesRead = 1_000;

export function Cluster() {
  const state = useLoaded(readCluster, [], stateEveryMs);
  const spaces = useLoaded(readLeaders, [], spacesEveryMs);
  const { news, error } = useNews(state.answer?.runsAlone === false, () => {
    state.reload();
    spaces.reload();
  });
  const playground = usePlayground();
  const { answer: cluster } = state;
  return (
    <>
      {cluster && <Summary cluster={cluster} />}
      <Problem error={state.error} />
      {playground && <Counter playground={playground} />}
      {cluster && (
        <div class="views">
          <figure>
            <Picture cluster={cluster} />
            {!cluster.runsAlone && (
              <figcaption>Each node shows how many of the {cluster.partitions} partitions it leads.</figcaption>
            )}
          </figure>
          <ul class="nodes" aria-label="Nodes">
            {cluster.nodes.map((node) => (
              <Node
                key={node.id}
                node={node}
                runsAlone={cluster.runsAlone}
                spaces={spaces.answer?.get(node.id) ?? []}
                playground={playground}
              />
            ))}
          </ul>
        </div>
      )}
      {cluster && (
        <section class="news" aria-label="Events">
          <h2>What happens</h2>
          {cluster.runsAlone ? (
            <p class="soft">
              Nothing, because this node runs alone. In a clone of Engram, <code>npm run cluster</code> starts three
              that work together.
            </p>
          ) : error ? (
            <Problem error={error} />
          ) : (
            <NewsList news={news} />
          )}
        </section>
      )}
    </>
  );
}

/** The spaces that each node leads, the largest first. Of very many, only the first page. */
async function readLeaders(signal: AbortSignal): Promise<ReadonlyMap<string, readonly string[]>> {
  const { spaces } = await ask<Wire<'SpacesAnswer'>>(`/api/v1/spaces?limit=${spacesRead}`, { signal });
  const led = new Map<string, string[]>();
  for (const { space, primary } of [...spaces].sort((a, b) => b.memories - a.memories))
    led.set(primary, [...(led.get(primary) ?? []), space]);
  return led;
}

function Summary({ cluster }: { readonly cluster: State }) {
  const { nodes, runsAlone, waitsFor, hasMajority, copies, lackCopies, partitions } = cluster;
  const self = nodes.find(({ isSelf }) => isSelf)!;
  const alive = nodes.filter(({ state }) => state === 'alive').length;
  const isWell = hasMajority && lackCopies === 0 && alive === nodes.length && waitsFor === undefined;
  return (
    <div class={`health ${!hasMajority ? 'poor' : isWell ? 'well' : 'fair'}`} role="status">
      <h2>
        {runsAlone
          ? 'One node, which runs alone'
          : alive === nodes.length
            ? `All ${nodes.length} nodes are alive`
            : `${alive} of ${nodes.length} nodes are alive`}
      </h2>
      <p>
        {runsAlone
          ? 'Each memory is on one disk.'
          : waitsFor !== undefined
            ? `The node belongs to no cluster yet. It waits for ${waitsFor}.`
            : !hasMajority
              ? `${self.id} does not reach a majority, so it takes no writes.`
              : lackCopies > 0
                ? `${lackCopies} of ${partitions} partitions are on fewer than ${copies} disks.`
                : `Each memory is on ${counted(copies, 'disk')}.`}{' '}
        <span class="soft">As {self.id} sees it.</span>
      </p>
    </div>
  );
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
  runsAlone,
  spaces,
  playground,
}: {
  readonly node: ClusterNode;
  readonly runsAlone: boolean;
  /** Those that it leads. */
  readonly spaces: readonly string[];
  readonly playground: Playground | undefined;
}) {
  return (
    <li class={node.state}>
      <h3>
        {node.id} <span class="state">{node.isLeaving ? 'is being emptied' : node.state}</span>
      </h3>
      <p class="soft">
        {!runsAlone && workOf(node)} {spaces.length > 0 && ledSpaces(spaces)}
      </p>
      {playground && <Buttons playground={playground} id={node.id} />}
    </li>
  );
}

function workOf({ leads, copies, behind, state }: ClusterNode): string {
  const work = `Leads ${leads} and follows in ${copies - leads} partitions.`;
  if (!behind || state !== 'alive') return work;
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

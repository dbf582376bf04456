/** The cluster as a picture: each node, its share of the work, and its connections to the node that answers. */
import type { Cluster, ClusterNode } from './cluster-state.js';

const width = 480;
/** More names would not fit. */
const namedMax = 12;
/** While there are writes, each replica is some milliseconds behind. */
const lagShownSeconds = 0.5;

interface Place {
  readonly x: number;
  readonly y: number;
}

export function Picture({ cluster: { nodes, partitions, runsAlone } }: { readonly cluster: Cluster }) {
  const places = nodes.map((_, at) => placeOf(at, nodes.length));
  const radius = Math.max(8, Math.min(36, 250 / nodes.length));
  const selfAt = nodes.findIndex(({ isSelf }) => isSelf);
  const top = Math.min(...places.map(({ y }) => y)) - radius - 6;
  const bottom = Math.max(...places.map(({ y }) => y)) + radius + 30;
  return (
    <svg class="picture" viewBox={`0 ${top} ${width} ${bottom - top}`} role="img" aria-label={descriptionOf(nodes)}>
      {nodes.map((node, at) =>
        // Each pair once.
        nodes.slice(at + 1).map((other, step) => {
          const isBroken = node.state !== 'alive' || other.state !== 'alive';
          return (
            <line
              key={`${node.id} ${other.id}`}
              class={isBroken ? 'broken' : ''}
              {...ends(places[at]!, places[at + 1 + step]!)}
            />
          );
        }),
      )}
      {nodes.map(({ id, behind }, at) =>
        selfAt >= 0 && behind && behind.seconds >= lagShownSeconds ? (
          <Lag key={id} from={places[selfAt]!} to={places[at]!} entries={behind.entries} />
        ) : null,
      )}
      {nodes.map((node, at) => (
        <Node
          key={node.id}
          node={node}
          place={places[at]!}
          radius={radius}
          share={runsAlone ? 1 : node.leads / Math.max(partitions, 1)}
          isCounted={!runsAlone && radius > 18}
          isNamed={nodes.length <= namedMax}
        />
      ))}
    </svg>
  );
}

/** On an ellipse, the first one at the top. */
function placeOf(at: number, count: number): Place {
  if (count === 1) return { x: width / 2, y: 0 };
  const angle = (at / count - (count === 2 ? 0.5 : 0.25)) * 2 * Math.PI;
  return { x: width / 2 + 165 * Math.cos(angle), y: 112 * Math.sin(angle) };
}

function ends(
  from: Place,
  to: Place,
): { readonly x1: number; readonly y1: number; readonly x2: number; readonly y2: number } {
  return { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
}

function Lag({ from, to, entries }: { readonly from: Place; readonly to: Place; readonly entries: number }) {
  return (
    <g class="lag">
      <line {...ends(from, to)} />
      <text x={from.x + (to.x - from.x) * 0.6} y={from.y + (to.y - from.y) * 0.6 + 5}>
        {entries.toLocaleString('en')} behind
      </text>
    </g>
  );
}

function Node({
  node: { id, state, leads },
  place: { x, y },
  radius,
  share,
  isCounted,
  isNamed,
}: {
  readonly node: ClusterNode;
  readonly place: Place;
  readonly radius: number;
  /** Of the partitions that it leads. */
  readonly share: number;
  readonly isCounted: boolean;
  readonly isNamed: boolean;
}) {
  const around = 2 * Math.PI * radius;
  return (
    <g class={`node ${state}`} transform={`translate(${x} ${y})`}>
      <title>{`${id}: ${state}, leads ${leads}`}</title>
      <circle class="disc" r={radius} />
      <circle class="share" r={radius} transform="rotate(-90)" stroke-dasharray={`${share * around} ${around}`} />
      {isCounted && (
        <text y="5" class="leads">
          {state === 'dead' || state === 'left' ? '×' : leads}
        </text>
      )}
      {isNamed && (
        <text y={radius + 22}>
          {id.length > 20 ? `${id.slice(0, 19)}…` : id}
          {state !== 'alive' && <tspan class="state"> {state}</tspan>}
        </text>
      )}
    </g>
  );
}

function descriptionOf(nodes: readonly ClusterNode[]): string {
  return nodes.map(({ id, state, leads }) => `${id} is ${state} and leads ${leads} partitions`).join('; ');
}

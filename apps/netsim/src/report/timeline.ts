import { seconds } from '../checkers/checker.js';
import type { Plan } from '../plan.js';
import { Drawing } from './drawing.js';
import { escaped } from './escaped.js';
import type { RunHistory } from './run-history.js';
import { lifeSpans, networkSpans } from './spans.js';

const chartHeight = 120;
/** A drawing with more rows would be unreadable. */
const nodesShownMax = 200;
const networkRowsMax = 60;

/** The nodes to draw: all, or in a large cluster first those with faults. */
export function nodesShown(plan: Plan): readonly string[] {
  const all = [...plan.names, ...plan.spares];
  if (all.length <= nodesShownMax) return all;
  const named = new Set(plan.schedule.flatMap((action) => ('node' in action ? [action.node] : [])));
  return [...all.filter((name) => named.has(name)), ...all.filter((name) => !named.has(name))].slice(0, nodesShownMax);
}

/**
 * Draws the run: the faults of the network, then one bar per node with the states that other members reported for it,
 * then the number of members that each node considers alive.
 */
export function timelineOf(plan: Plan, story: RunHistory): Drawing {
  const drawing = new Drawing(plan.endMs);
  const nodes = nodesShown(plan);
  for (const cut of networkSpans(plan.schedule, plan.endMs).slice(0, networkRowsMax))
    drawing.row('', 20, [drawing.bar(cut, cut.kind, cut.label)]);
  for (const node of nodes) drawing.row(node, 26, nodeRow(node, plan, story, drawing));
  const most = Math.max(1, plan.names.length + plan.spares.length, ...story.views.map(({ here }) => here));
  drawing.row(
    `alive, 0 to ${most}`,
    chartHeight,
    nodes.map((node) => viewLine(node, most, story, drawing)),
  );
  return drawing;
}

function nodeRow(node: string, plan: Plan, story: RunHistory, drawing: Drawing): readonly string[] {
  const starts = story.lives.filter((event) => event.node === node && event.what === 'boot');
  return [
    ...lifeSpans(node, story.lives, plan.endMs).map((span) => drawing.bar(span, span.state)),
    ...starts.map(
      ({ atMs }, i) =>
        `<text class="generation" x="${drawing.x(atMs) + 2}" y="12">generation ${escaped(String(story.generations.get(node)?.[i] ?? 'unknown'))}</text>`,
    ),
    ...story.views
      .filter((change) => change.member === node && change.observer !== node)
      .map(({ atMs, observer, kind, generation, incarnation }) => {
        const told = `${observer} reports ${kind} of ${node}, generation ${generation} incarnation ${incarnation}`;
        return drawing.line(atMs, kind, [16, 23], `${seconds(atMs)}: ${told}`);
      }),
  ];
}

function viewLine(node: string, most: number, story: RunHistory, drawing: Drawing): string {
  const steps = [
    ...story.views.filter(({ observer }) => observer === node),
    ...story.lives
      .filter((event) => event.node === node && (event.what === 'boot' || event.what === 'death'))
      .map(({ atMs, what }) => ({ atMs, here: what === 'boot' ? 1 : 0 })),
  ].sort((a, b) => a.atMs - b.atMs);
  const path = steps.map(({ atMs, here }) => `H${drawing.x(atMs)}V${(chartHeight * (1 - here / most)).toFixed(1)}`);
  return `<path d="M${drawing.x(0)} ${chartHeight}${path.join('')}H${drawing.x(Infinity)}"><title>${escaped(`number of members that ${node} considers alive`)}</title></path>`;
}

import { momentOf } from '../../checkers/checker.js';
import { escaped } from '../../report/escaped.js';
import { impairments } from '../conditions.js';
import type { ClusterHistory } from '../history.js';
import { primaryChanges } from '../leadership.js';
import { outages } from '../outages.js';
import { outageMsLeast } from '../story.js';
import { barHtml, inSeconds, scaleTo, type Bar, type Scale } from './bars.js';

/** Colours of nodes in the style sheet. Further nodes begin again with the first. */
const coloursMax = 7;
const columns = 130;

/**
 * Draws the run with time from left to right: one row for each node with its faults and the number of partitions that it
 * leads, one for each partition with its primary and the times without a write, and the writes of all clients.
 */
export function timelineHtml(history: ClusterHistory, violations: readonly string[]): string {
  const x = scaleTo(history.endMs);
  const nodes = [...new Set(history.events.map(({ node }) => node))].sort();
  const colour = (node: string): string => `c${(nodes.indexOf(node) % coloursMax) + 1}`;
  const row = (label: string, look: string, inside: string): string =>
    `<div class="row ${look}"><b>${escaped(label)}</b><div>${inside}</div></div>`;
  const faults = impairments(history.faults, history.endMs);
  return [
    '<div class="timeline">',
    `<div class="over"><div>${ticks(history.endMs, x)}${faults.map((each) => shade(each, x)).join('')}${violations.map((violation, index) => violationLine(violation, index + 1, x)).join('')}</div></div>`,
    row('', 'axis', ''),
    '<h3>Nodes <small>with the number of partitions that each is primary of</small></h3>',
    ...nodes.map((node) =>
      row(
        node,
        'node',
        [...leads(node, history, colour), ...troubles(node, history)].map((bar) => barHtml(bar, x)).join(''),
      ),
    ),
    '<h3>Primary of each partition <small>red: no write succeeded</small></h3>',
    ...history.firstPrimaries.map((_, partition) =>
      row(
        String(partition),
        'partition',
        primaries(partition, history, colour)
          .map((bar) => barHtml(bar, x))
          .join(''),
      ),
    ),
    `<h3>Writes <small><i class="acknowledged"></i> acknowledged <i class="failed"></i> failed <i class="unknown"></i> outcome unknown</small></h3>`,
    row('', 'writes', writes(history)),
    '</div>',
  ].join('\n');
}

/** Lines at round numbers of seconds, about ten of them. */
function ticks(endMs: number, x: Scale): string {
  const everyS = [1, 2, 5, 10, 20, 50, 100, 200, 500].find((step) => endMs / 1_000 / step <= 11) ?? 1_000;
  return Array.from({ length: Math.floor(endMs / 1_000 / everyS) + 1 }, (_, index) => index * everyS)
    .map((s) => `<u style="left:${x(s * 1_000)}%">${s}<span> s</span></u>`)
    .join('');
}

const shade = ({ fromMs, toMs }: { readonly fromMs: number; readonly toMs: number }, x: Scale): string =>
  `<s style="left:${x(fromMs)}%;width:${x(toMs) - x(fromMs)}%"></s>`;

function violationLine(violation: string, number: number, x: Scale): string {
  const atMs = momentOf(violation);
  return atMs === undefined ? '' : `<em style="left:${x(atMs)}%" title="${escaped(violation)}">${number}</em>`;
}

/** How many partitions a node leads, from one change to the next. */
function leads(node: string, history: ClusterHistory, colour: (node: string) => string): readonly Bar[] {
  const { firstPrimaries, formedAtMs, endMs } = history;
  const changes = primaryChanges(history).filter(({ from, to }) => [from, to].includes(node));
  let led = firstPrimaries.filter((primary) => primary === node).length;
  const bars: Bar[] = [];
  let fromMs = formedAtMs;
  const close = (toMs: number): void => {
    const text = String(led);
    if (led > 0 && toMs > fromMs)
      bars.push({
        fromMs,
        toMs,
        look: `lead ${colour(node)}`,
        text,
        tip: `${node} leads ${led} of ${firstPrimaries.length} partitions`,
      });
    fromMs = toMs;
  };
  for (const { atMs, to } of changes) {
    close(atMs);
    led += to === node ? 1 : -1;
  }
  close(endMs);
  return bars;
}

const troubles = (node: string, { faults, endMs }: ClusterHistory): readonly Bar[] =>
  impairments(faults, endMs)
    .filter((each) => each.node === node)
    .map(({ fromMs, toMs, what }) => ({ fromMs, toMs, look: 'fault', text: what, tip: `${node}: ${what}` }));

function primaries(partition: number, history: ClusterHistory, colour: (node: string) => string): readonly Bar[] {
  const silent = outages(history)
    .filter((outage) => outage.partition === partition && outage.toMs - outage.fromMs >= outageMsLeast)
    .map(
      (outage): Bar => ({
        ...outage,
        look: 'outage',
        text: inSeconds(outage.toMs - outage.fromMs),
        tip: `no write to partition ${partition} succeeded`,
      }),
    );
  const changes = primaryChanges(history).filter((change) => change.partition === partition);
  const led = [{ atMs: history.formedAtMs, to: history.firstPrimaries[partition] ?? '' }, ...changes].map(
    ({ atMs, to }, index): Bar => ({
      // An outage hides the beginning of the bar, and would hide its text.
      fromMs: silent.find((outage) => outage.fromMs <= atMs && atMs < outage.toMs)?.toMs ?? atMs,
      toMs: changes[index]?.atMs ?? history.endMs,
      look: `lead ${colour(to)}`,
      text: to,
      tip: `${to} is primary of partition ${partition}`,
    }),
  );
  return [...led.filter(({ fromMs, toMs }) => fromMs < toMs), ...silent];
}

/** Columns of writes by the time of their answer: acknowledged ones upwards, the others downwards. */
function writes({ writes: all, endMs }: ClusterHistory): string {
  const counts = Array.from({ length: columns }, () => ({ acknowledged: 0, failed: 0, unknown: 0 }));
  for (const write of all) {
    const column = counts[Math.min(columns - 1, Math.floor((write.endMs / endMs) * columns))];
    if (column) column[write.outcome]++;
  }
  const most = Math.max(1, ...counts.map(({ acknowledged }) => acknowledged));
  const mostBad = Math.max(4, ...counts.map(({ failed, unknown }) => failed + unknown));
  const rect = (look: string, column: number, y: number, height: number): string =>
    height === 0
      ? ''
      : `<rect class="${look}" x="${column}" y="${y.toFixed(1)}" width=".8" height="${height.toFixed(1)}"/>`;
  const drawn = counts.map(({ acknowledged, failed, unknown }, column) => {
    const [up, down, further] = [(acknowledged / most) * 60, (failed / mostBad) * 38, (unknown / mostBad) * 38];
    return (
      rect('acknowledged', column, 60 - up, up) +
      rect('failed', column, 62, down) +
      rect('unknown', column, 62 + down, further)
    );
  });
  return `<svg viewBox="0 0 ${columns} 100" preserveAspectRatio="none" role="img" aria-label="Writes over time">${drawn.join('')}</svg>`;
}

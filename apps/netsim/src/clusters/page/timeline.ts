import { Drawing } from '../../report/drawing.js';
import { impairments } from '../conditions.js';
import type { ClusterHistory } from '../history.js';
import { partitionsOf, primaryChanges } from '../leadership.js';
import { outages } from '../outages.js';
import { inSeconds, outageMsLeast } from '../story.js';

/** Colours of nodes in the style sheet. Further nodes begin again with the first. */
const coloursMax = 7;
const columns = 130;

/**
 * Draws the run: one row for each node with its faults and the number of partitions that it leads, one for each
 * partition with its primary and the times without a write, and the writes of all clients.
 */
export function timelineOf(history: ClusterHistory): Drawing {
  const { firstPrimaries, formedAtMs, endMs } = history;
  const drawing = new Drawing(endMs);
  const nodes = [...new Set(history.events.map(({ node }) => node))].sort();
  const colour = (node: string): string => `c${nodes.indexOf(node) % coloursMax}`;
  const changes = primaryChanges(history);
  /** The times from one of some changes to the next. */
  const between = (some: typeof changes) =>
    [formedAtMs, ...some.map(({ atMs }) => atMs)].map((fromMs, index) => ({
      fromMs,
      toMs: some[index]?.atMs ?? endMs,
    }));
  const faults = (node: string, y: number): readonly string[] =>
    impairments(history.faults, endMs)
      .filter((each) => each.node === node)
      .map((each) => drawing.bar({ ...each, label: `${node}: ${each.what}` }, 'impaired', each.what, y));

  if (faults('*', 0).length > 0) drawing.row('network', 24, faults('*', 0));
  for (const node of nodes) {
    const leads = between(changes.filter(({ from, to }) => [from, to].includes(node))).map((span) => {
      const led = partitionsOf(node, span.fromMs, firstPrimaries, changes).length;
      const label = `${node} leads ${led} of ${firstPrimaries.length} partitions`;
      return led === 0 ? '' : drawing.bar({ ...span, label }, colour(node), `${led}`);
    });
    drawing.row(node, 42, [...leads, ...faults(node, 17)]);
  }
  for (const [partition, first] of firstPrimaries.entries()) {
    const own = changes.filter((change) => change.partition === partition);
    const primaries = between(own).map((span, index) => {
      const node = own[index - 1]?.to ?? first;
      return drawing.bar({ ...span, label: `${node} is primary of partition ${partition}` }, colour(node), node);
    });
    const label = `no write to partition ${partition} succeeded`;
    const silent = outages(history)
      .filter((outage) => outage.partition === partition && outage.toMs - outage.fromMs >= outageMsLeast)
      .map((outage) => drawing.bar({ ...outage, label }, 'outage', inSeconds(outage.toMs - outage.fromMs), 17));
    drawing.row(`partition ${partition}`, silent.length > 0 ? 38 : 21, [...primaries, ...silent]);
  }
  drawing.row('writes', 100, writes(history, drawing));
  return drawing;
}

/** Columns of writes by the time of their answer: acknowledged ones upwards, the others downwards. */
function writes({ writes: all, endMs }: ClusterHistory, drawing: Drawing): readonly string[] {
  const counts = Array.from({ length: columns }, () => ({ acknowledged: 0, failed: 0, unknown: 0 }));
  for (const write of all) counts[Math.min(columns - 1, Math.floor((write.endMs / endMs) * columns))]![write.outcome]++;
  const most = Math.max(1, ...counts.map(({ acknowledged }) => acknowledged));
  const mostBad = Math.max(4, ...counts.map(({ failed, unknown }) => failed + unknown));
  return counts.map(({ acknowledged, failed, unknown }, column) => {
    const x = drawing.x((column / columns) * endMs);
    const rect = (look: string, y: number, height: number): string =>
      height === 0
        ? ''
        : `<rect class="${look}" x="${x}" y="${y.toFixed(1)}" width="6" height="${height.toFixed(1)}"/>`;
    const [up, down, further] = [(acknowledged / most) * 60, (failed / mostBad) * 38, (unknown / mostBad) * 38];
    return rect('acknowledged', 60 - up, up) + rect('failed', 62, down) + rect('unknown', 62 + down, further);
  });
}

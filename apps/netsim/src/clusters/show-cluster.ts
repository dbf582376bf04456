import { verdictLine } from '../cli/show-report.js';
import type { ClusterHistory } from './history.js';
import { primaryChanges } from './leadership.js';
import { longestOutages } from './outages.js';
import type { ClusterReport } from './run-cluster.js';
import { together, type StoryLine } from './story.js';

const marks: Readonly<Record<StoryLine['kind'], string>> = {
  fault: '✗',
  repair: '↺',
  trouble: '!',
  recovery: '✓',
  news: ' ',
  violation: '✗✗',
};

/** The transcript, one line for each event, with the time in seconds first. */
export const shownStory = (story: readonly StoryLine[]): string =>
  story
    .map(({ atMs, kind, text }) => `${(atMs / 1_000).toFixed(2).padStart(7)} s  ${marks[kind].padEnd(2)} ${text}`)
    .join('\n');

export interface ClusterSummary {
  readonly acknowledged: number;
  readonly failed: number;
  readonly unknown: number;
  /** By partition, the longest time without an acknowledged write. */
  readonly outagesMs: readonly number[];
  /** How often a node took over from one that was out of order. All its partitions together count as one. */
  readonly failovers: number;
}

export function summaryOf(history: ClusterHistory): ClusterSummary {
  const count = (outcome: string): number => history.writes.filter((write) => write.outcome === outcome).length;
  const failovers = together(
    primaryChanges(history).filter(({ isFailover }) => isFailover),
    ({ from }) => from,
  );
  return {
    acknowledged: count('acknowledged'),
    failed: count('failed'),
    unknown: count('unknown'),
    outagesMs: longestOutages(history).map(({ fromMs, toMs }) => toMs - fromMs),
    failovers: failovers.length,
  };
}

/** The end of the output: what clients saw, the result of each check, and the command that repeats the run. */
export function shownSummary(
  { checks, facts = {}, ...report }: ClusterReport,
  history: ClusterHistory | undefined,
  wallMs: number,
  again: string,
): string {
  const happened = Object.entries(facts).map(([fact, count]) => `${fact} ${count}`);
  return [
    ...(history ? shownNumbers(summaryOf(history)) : []),
    ...(happened.length > 0 ? [`happened   ${happened.sort().join(' · ')}`] : []),
    '',
    ...checks.flatMap(({ checker, promise, violations }) => [
      `${violations.length === 0 ? 'ok  ' : 'FAIL'}  ${checker.padEnd(17)} ${promise}`,
      ...violations.map((violation) => `        ${violation}`),
    ]),
    '',
    `${verdictLine(report)}${history ? `: ${(history.endMs / 1_000).toFixed(0)} s simulated in ${(wallMs / 1_000).toFixed(1)} s` : ''}`,
    `again: ${again}`,
  ].join('\n');
}

function shownNumbers({ acknowledged, failed, unknown, outagesMs, failovers }: ClusterSummary): readonly string[] {
  return [
    `writes     ${acknowledged} acknowledged, ${failed} failed, ${unknown} of unknown outcome`,
    `failovers  ${failovers}`,
    `longest time without a write, by partition: ${outagesMs.map((ms, partition) => `${partition}: ${(ms / 1_000).toFixed(1)} s`).join(', ')}`,
  ];
}

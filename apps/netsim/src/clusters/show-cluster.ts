import { verdictLine } from '../cli/show-report.js';
import type { ClusterHistory } from './history.js';
import { primaryChanges } from './leadership.js';
import { longestOutages } from './outages.js';
import type { ClusterReport } from './run-cluster.js';
import { inSeconds, together, type StoryLine } from './story.js';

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

/** What clients saw, by name. */
export function summaryOf({ facts = {} }: ClusterReport, history: ClusterHistory | undefined): Record<string, string> {
  if (history === undefined) return {};
  const count = (outcome: string): number => history.writes.filter((write) => write.outcome === outcome).length;
  const takeovers = primaryChanges(history).filter(({ isFailover }) => isFailover);
  const longest = longestOutages(history).map(
    ({ partition, fromMs, toMs }) => `${partition}: ${inSeconds(toMs - fromMs)}`,
  );
  const happened = Object.entries(facts).map(([fact, times]) => `${fact} ${times}`);
  return {
    writes: `${count('acknowledged')} acknowledged, ${count('failed')} failed, ${count('unknown')} of unknown outcome`,
    // All partitions of one node together count as one.
    failovers: `${together(takeovers, ({ from }) => from).length}`,
    outages: `longest time without a write, by partition: ${longest.join(', ')}`,
    ...(happened.length > 0 && { happened: happened.sort().join(' · ') }),
  };
}

/** The end of the output: what clients saw, the result of each check, and the command that repeats the run. */
export function shownSummary(
  report: ClusterReport,
  history: ClusterHistory | undefined,
  wallMs: number,
  again: string,
): string {
  return [
    ...Object.entries(summaryOf(report, history)).map(([name, text]) => `${name.padEnd(11)}${text}`),
    '',
    ...report.checks.flatMap(({ checker, promise, violations }) => [
      `${violations.length === 0 ? 'ok  ' : 'FAIL'}  ${checker.padEnd(17)} ${promise}`,
      ...violations.map((violation) => `        ${violation}`),
    ]),
    '',
    `${verdictLine(report)}${history ? `: ${(history.endMs / 1_000).toFixed(0)} s simulated in ${(wallMs / 1_000).toFixed(1)} s` : ''}`,
    `again: ${again}`,
  ].join('\n');
}

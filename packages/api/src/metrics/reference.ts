import { metricDefinitions, type MetricDefinition } from './definitions.js';
import { subjectOf, subjects } from './subjects.js';

/** Renders `docs/metrics.md` from the definitions, so that the two cannot differ. */
export function renderMetricsReference(): string {
  const definitions = Object.entries<MetricDefinition>(metricDefinitions);
  return `${[
    '# Metrics',
    'Every node serves these at `GET /metrics` in the Prometheus text format. Ids of spaces and memories are never labels. The [supplied alerts](operations/monitoring.md) have thresholds.',
    ...subjects.flatMap((subject) => {
      const members = definitions.filter(([name]) => subjectOf(name) === subject);
      const items = members.map(([name, definition]) => item(name, definition));
      return [`## ${subject.title}`, subject.advice, items.join('\n')];
    }),
    '## The process',
    'The usual `process_` and `nodejs_` metrics are there too. `nodejs_eventloop_lag_{min,max,mean,stddev,p50,p90,p99}_seconds` give the delay of a 10 ms timer since the last scrape. It runs only while the node is busy, so that an idle node stays asleep.',
    '## Labels',
    labelValues(definitions.map(([, definition]) => definition)).join('\n'),
    '<!-- Generated from packages/api/src/metrics/definitions.ts: UPDATE=1 npx vitest run packages/api/src/metrics -->',
  ].join('\n\n')}\n`;
}

function item(name: string, { type, help, labels = {}, buckets }: MetricDefinition): string {
  const own = Object.entries(labels).map(([label, values]) =>
    sharedLabels.has(label) ? `\`${label}\`` : `\`${label}\` (${values})`,
  );
  const range = buckets ? `, ${buckets[0]}–${buckets.at(-1)}` : '';
  return `- \`${name}\` (${type}${range}): ${help}${own.length > 0 ? ` By ${own.join(' and ')}.` : ''}`;
}

/** Labels that many metrics have. Their values are listed once. */
const sharedLabels: ReadonlySet<string> = new Set(['operation', 'source']);

function labelValues(definitions: readonly MetricDefinition[]): readonly string[] {
  const shared = definitions
    .flatMap(({ labels = {} }) => Object.entries(labels))
    .filter(([label]) => sharedLabels.has(label));
  return [...new Set(shared.map(([label, values]) => `- \`${label}\`: ${values}`))];
}

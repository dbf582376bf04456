import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { clusterOverview } from './cluster-overview.js';
import type { Dashboard, Panel } from './grafana.js';

interface Alert {
  readonly alert: string;
  readonly severity: string;
  readonly runbook: string;
}

const rules = readFileSync(new URL('../../../deployments/prometheus/engram-alerts.yml', import.meta.url), 'utf8');
const alerts: Alert[] = [...rules.matchAll(/- alert: (\w+).*?severity: (\w+).*?runbook: (\S+)/gs)].map(
  ([, alert, severity, runbook]) => ({ alert: alert!, severity: severity!, runbook: runbook! }),
);

function tileOf({ alert, runbook }: Alert): Panel {
  return {
    title: alert.replace(/^Engram/, ''),
    description: `How many instances of ${alert} are firing. Runbook: ${basename(runbook)}`,
    kind: 'value',
    unit: 'none',
    // Without any scraped node, the tile has no data instead of being green.
    queries: [{ expr: `count(ALERTS{alertname="${alert}", alertstate="firing"}) or 0 * count(up{job="engram"})` }],
    limit: 1,
    words: { 0: 'ok' },
  };
}

function fromOverview(title: string): Panel {
  const panel = clusterOverview.rows.flatMap(({ panels }) => panels).find((each) => each.title === title);
  if (panel === undefined) throw new Error(`cluster-overview.ts has no panel "${title}"`);
  return panel;
}

/** What somebody who has been paged needs first. */
export const onCall: Dashboard = {
  uid: 'engram-on-call',
  title: 'Engram: on call',
  description: 'What has fired, do clients notice, and is data at risk? docs/operations/monitoring.md explains it.',
  isOfOneNode: false,
  rows: [
    { title: 'What is paging?', panels: alerts.filter(({ severity }) => severity === 'page').map(tileOf) },
    {
      title: 'Where, and since when?',
      panels: [
        {
          title: 'Alerts by node',
          description: 'Pages and tickets. The earliest one is often the cause. Runbook: troubleshooting.md',
          kind: 'lines',
          unit: 'none',
          queries: [
            {
              expr: 'ALERTS{alertname=~"Engram.+", alertstate="firing"} or on () label_replace(vector(0), "alertname", "none", "", "")',
              legend: '{{alertname}} {{instance}}',
            },
          ],
        },
        ...['Memory', 'Free disk'].map(fromOverview),
      ],
    },
    {
      title: 'Do clients notice?',
      panels: ['Operations per second', 'Errors per second', 'p99 latency, by operation'].map(fromOverview),
    },
    {
      title: 'Is data at risk? Stop no node while one of these is red',
      panels: [
        ...['Nodes down', 'Nodes cut off', 'Copies missing', 'Copies that differ'].map(fromOverview),
        {
          title: 'Provisional writes',
          description: 'Each is on one disk only, until its node reaches a primary. Runbook: no-quorum.md',
          kind: 'value',
          unit: 'none',
          queries: [{ expr: 'sum(engram_provisional_writes)' }],
          limit: 1,
        },
        {
          title: 'Age of last backup',
          description: 'Of the backups that the reachable nodes have taken. Runbook: backup-and-restore.md',
          kind: 'value',
          unit: 's',
          queries: [{ expr: 'time() - max(engram_backup_last_taken_timestamp_seconds > 0) or vector(-1)' }],
          words: { [-1]: 'none' },
        },
      ],
    },
  ],
};

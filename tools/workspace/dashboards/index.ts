import { resolve } from 'node:path';
import { clusterOverview } from './cluster-overview.js';
import { grafanaJson, type Dashboard } from './grafana.js';
import { node } from './node.js';
import { onCall } from './on-call.js';

/** Every dashboard, by the file that Grafana loads. */
export const dashboards: ReadonlyMap<string, Dashboard> = new Map(
  Object.entries({
    'cluster-overview.json': clusterOverview,
    'node.json': node,
    'operational-runbook.json': onCall,
  }).map(([name, dashboard]) => [
    resolve(import.meta.dirname, '../../../deployments/grafana/dashboards', name),
    dashboard,
  ]),
);

/** The text of its file. */
export function fileOf(dashboard: Dashboard): string {
  return `${JSON.stringify(grafanaJson(dashboard), undefined, 2)}\n`;
}

/**
 * `npm run dashboards` writes the dashboards of Grafana from their source in this folder.
 *
 * `npm run dashboards -- --ask 127.0.0.1:7432,127.0.0.1:7433,127.0.0.1:7434` starts a Prometheus that scrapes these nodes, sends
 * them some requests, and asks every query of every panel. `npm run cluster` starts such nodes. Exits with 1 if a query has no data.
 *
 * `npm run dashboards -- --screenshots http://127.0.0.1:3000` takes the pictures of the docs from a Grafana, such as that of
 * `deployments/docker/cluster`. Exits with 1 if a panel has no data.
 */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { askEveryQuery } from './ask-every-query.js';
import { dashboards, fileOf } from './index.js';
import { takeScreenshots } from './screenshots.js';

const { ask, screenshots } = parseArgs({
  options: { ask: { type: 'string' }, screenshots: { type: 'string' } },
}).values;
const all = [...dashboards.values()];
if (ask !== undefined) process.exitCode = (await askEveryQuery(ask.split(','), all)) ? 0 : 1;
else if (screenshots !== undefined) process.exitCode = (await takeScreenshots(screenshots, all)) ? 0 : 1;
else for (const [path, dashboard] of dashboards) writeFileSync(path, fileOf(dashboard));

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { endWithThisProcess } from '../../e2e/harness/end-with-this-process.js';
import { freePorts } from '../../e2e/harness/free-ports.js';
import type { Dashboard } from './grafana.js';

const rules = resolve(import.meta.dirname, '../../../deployments/prometheus/engram-alerts.yml');
/** Rates need two scrapes, and a busy machine is slow. */
const limitMs = 180_000;

interface Asked {
  readonly where: string;
  readonly expr: string;
}

/**
 * Starts a Prometheus that scrapes the nodes, and asks the queries until each has an answer.
 *
 * @param nodes Addresses (`host:port`) of nodes that serve HTTP without keys.
 * @returns Whether every query has data.
 */
export async function askEveryQuery(nodes: readonly string[], dashboards: readonly Dashboard[]): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-prometheus-'));
  const [port] = await freePorts(1);
  const config = {
    global: { scrape_interval: '2s', evaluation_interval: '2s' },
    rule_files: [rules],
    scrape_configs: [{ job_name: 'engram', static_configs: [{ targets: nodes }] }],
  };
  writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config));
  const prometheus = spawn(
    'prometheus',
    [
      `--config.file=${join(directory, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(directory, 'data')}`,
      `--web.listen-address=127.0.0.1:${port}`,
      '--log.level=error',
    ],
    { stdio: ['ignore', 'inherit', 'inherit'] },
  );
  endWithThisProcess(prometheus);
  const ended = new Promise<string>((settle) => {
    prometheus.once('error', () => settle('Prometheus is not installed. Its Debian package is called prometheus.'));
    prometheus.once('exit', (code) => settle(`Prometheus ended with ${code}.`));
  });
  const stopped = new AbortController();
  const requests = sendRequests(nodes, stopped.signal);
  try {
    const missing = await Promise.race([
      askUntilAnswered(`http://127.0.0.1:${port}`, queriesOf(dashboards, nodes)),
      ended,
    ]);
    if (typeof missing === 'string') console.error(missing);
    else for (const { where, expr } of missing) console.error(`no data: ${where}\n  ${expr}`);
    return missing.length === 0;
  } finally {
    stopped.abort();
    await requests;
    prometheus.kill();
    await ended;
    rmSync(directory, { recursive: true, force: true });
  }
}

function queriesOf(dashboards: readonly Dashboard[], nodes: readonly string[]): readonly Asked[] {
  return dashboards.flatMap(({ title, isOfOneNode, rows }) =>
    (isOfOneNode ? nodes : ['']).flatMap((instance) =>
      rows
        .flatMap(({ panels }) => panels)
        .flatMap((panel) =>
          panel.queries.map(({ expr }) => ({
            where: [title, instance, panel.title].filter((part) => part !== '').join(', '),
            expr: expr.replaceAll('$__rate_interval', '1m').replaceAll('$instance', instance),
          })),
        ),
    ),
  );
}

/** Asks until every query has an answer, or the time is over. Returns those without one. */
async function askUntilAnswered(url: string, queries: readonly Asked[]): Promise<readonly Asked[]> {
  const endsAt = performance.now() + limitMs;
  let missing = queries;
  while (missing.length > 0 && performance.now() < endsAt) {
    await sleep(2_000);
    const answered = await Promise.all(missing.map(({ expr }) => hasData(url, expr)));
    const before = missing.length;
    missing = missing.filter((_, index) => answered[index] !== true);
    if (missing.length < before)
      console.log(`${queries.length - missing.length} of ${queries.length} queries have data`);
  }
  return missing;
}

/** A quantile of nothing is NaN, which Grafana does not draw. */
async function hasData(url: string, expr: string): Promise<boolean> {
  const response = await fetch(`${url}/api/v1/query?${new URLSearchParams({ query: expr })}`).catch(() => undefined);
  if (response === undefined || response.status === 503) return false;
  const answer = (await response.json()) as {
    readonly error?: string;
    readonly data?: { readonly result: readonly { readonly value: readonly [number, string] }[] };
  };
  if (answer.error !== undefined) throw new Error(`Prometheus refuses ${expr}: ${answer.error}`);
  return answer.data!.result.some(({ value: [, value] }) => value !== 'NaN');
}

/** Sends what an ordinary client sends, and a mistake, to each node. */
async function sendRequests(nodes: readonly string[], signal: AbortSignal): Promise<void> {
  for (let number = 0; !signal.aborted; number += 1) {
    const url = `http://${nodes[number % nodes.length]}/api/v1`;
    const space = `dashboards-${number % 20}`;
    const body = JSON.stringify({ content: `memory ${number} of a drill`, memory_space: space });
    await Promise.allSettled([
      fetch(`${url}/memory`, { method: 'POST', headers: { 'content-type': 'application/json' }, body }),
      fetch(`${url}/recall?q=drill&spaces=*`),
      fetch(`${url}/memory/unknown-${number}?space=${space}`),
    ]).then((answers) =>
      Promise.all(answers.map((answer) => (answer.status === 'fulfilled' ? answer.value.arrayBuffer() : undefined))),
    );
    await sleep(100);
  }
}

/**
 * Splits a cluster of five real servers, each on a host of its own, while clients write and read through all of them. Each
 * round cuts the network in one way for a while, and heals it. Then the history of the clients is checked, as
 * `netsim check` does.
 *
 *   npm run durability:splits -- [--rounds 4] [--policy majority | available] [--rate 200] [--seed 1]
 *
 * It needs root, because it makes network namespaces. Nothing outside them is touched.
 */
import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { checkHistory, parseHistory, type History } from '@engram/cluster/testing';
import { missingHosts, SeparateHosts } from '../harness/separate-hosts.js';
import { startOnHosts } from '../harness/servers-on-hosts.js';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '4' },
    policy: { type: 'string', default: 'majority' },
    rate: { type: 'string', default: '200' },
    seed: { type: 'string', default: '1' },
  },
});

const servers = [1, 2, 3, 4, 5] as const;
/** The host of the clients, which reaches all servers at any time. */
const clientHost = 6;
const netsim = resolve(import.meta.dirname, '../../../apps/netsim/bin/netsim.js');
const [calmMs, splitMs, afterMs, healMs] = [4_000, 15_000, 6_000, 60_000];
/** How long after a cut some partitions may still be without a primary. */
const failoverMs = 6_000;

/** A way to cut the network. `together` are the servers that can still form a majority, if there are such. */
interface Cut {
  readonly name: string;
  readonly together: readonly number[];
  cut(hosts: SeparateHosts): void;
}

const cuts: readonly Cut[] = [
  { name: '2|3', together: [3, 4, 5], cut: (hosts) => hosts.partition([1, 2], [3, 4, 5]) },
  { name: '3|2', together: [1, 2, 3], cut: (hosts) => hosts.partition([1, 2, 3], [4, 5]) },
  { name: 'one way', together: [2, 3, 4, 5], cut: (hosts) => hosts.cut([1], [2, 3, 4, 5]) },
  {
    name: 'ring',
    together: [],
    cut: (hosts) => {
      for (const server of servers)
        hosts.cut(
          [server],
          servers.filter((other) => ![0, 1, 4].includes((other - server + 5) % 5)),
        );
    },
  },
];

interface PlacedSpace {
  readonly space_id: string;
  readonly partition: number;
  readonly primary_node: string;
  readonly replica_nodes: readonly string[];
}

const urlOf = (hosts: SeparateHosts, server: number): string => `http://${hosts.address(server)}:7432`;

/** Asks a server from the host of the clients. */
function get<Answer>(hosts: SeparateHosts, server: number, path: string): Answer {
  const [command, ...rest] = [...hosts.on(clientHost), 'curl', '-sf', '-m', '5', `${urlOf(hosts, server)}${path}`];
  return JSON.parse(execFileSync(command!, rest, { encoding: 'utf8' })) as Answer;
}

async function whenReady(hosts: SeparateHosts): Promise<void> {
  for (let tries = 0; ; tries += 1) {
    try {
      for (const server of servers) get(hosts, server, '/readyz');
      return;
    } catch (error) {
      if (tries === 120) throw new Error('the servers do not become ready', { cause: error });
      await pause(500);
    }
  }
}

interface Round {
  readonly history: History;
  /** What the recorder printed. */
  readonly said: string;
  readonly spaces: readonly PlacedSpace[];
}

/** Lets clients work while the network is cut. */
async function play(hosts: SeparateHosts, { cut }: Cut, file: string, seed: string): Promise<Round> {
  const length = calmMs + splitMs + afterMs;
  const [command, ...rest] = [
    ...hosts.on(clientHost),
    ...[process.execPath, netsim, 'record', ...servers.map((server) => urlOf(hosts, server))],
    ...['--for', `${length}ms`, '--rate', values.rate, '--clients', '64', '--policy', values.policy, '--seed', seed],
    ...['--heal-within', `${healMs}ms`, '--out', file],
  ];
  const recording = new Promise<string>((done) =>
    execFile(command!, rest, { timeout: length + 2 * healMs }, (_, stdout, stderr) => done(`${stdout}${stderr}`)),
  );
  await pause(calmMs);
  const { spaces } = get<{ spaces: PlacedSpace[] }>(hosts, 1, '/api/v1/cluster/spaces');
  cut(hosts);
  await pause(splitMs);
  hosts.connect();
  const said = await recording;
  return { said, history: parseHistory(readFileSync(file, 'utf8')), spaces };
}

/**
 * The share of the writes that succeed during a cut at the servers that still form a majority, in spaces with a quorum of
 * their copies there; and the number of spaces without one.
 */
function availabilityOf(
  { history, spaces }: Round,
  { together }: Cut,
): { readonly share: number; readonly without: number } {
  const near = (node: string): boolean => together.some((server) => node === `engram-${server}`);
  const served = spaces.filter(
    ({ primary_node, replica_nodes }) => new Set([primary_node, ...replica_nodes].filter(near)).size >= 2,
  );
  const names = new Set(served.map(({ space_id }) => space_id));
  const writes = history.operations.filter(
    ({ call, key = '', node = '', startMs, reason }) =>
      call === 'write' &&
      names.has(key.split('/')[0]!) &&
      together.some((server) => node.startsWith(`10.91.0.${server}:`)) &&
      startMs > calmMs + failoverMs &&
      startMs < calmMs + splitMs - 1_000 &&
      reason?.startsWith('id_') !== true,
  );
  return {
    share: writes.filter(({ outcome }) => outcome === 'ok').length / writes.length,
    without: spaces.length - served.length,
  };
}

let failed = 0;
if (missingHosts !== undefined) console.log(`skipped: ${missingHosts}`);
else {
  const directory = mkdtempSync(join(tmpdir(), 'engram-splits-'));
  const hosts = new SeparateHosts(clientHost);
  const output = startOnHosts(hosts, servers, directory, (server) => ({
    ENGRAM_SERVER_HTTP_BIND: `${hosts.address(server)}:7432`,
  }));
  try {
    await whenReady(hosts);
    for (let round = 0; round < Number(values.rounds); round += 1) {
      const cut = cuts[round % cuts.length]!;
      const played = await play(hosts, cut, join(directory, `${round}.jsonl`), `${values.seed}${round}`);
      const { operations } = played.history;
      const acknowledged = operations.filter(({ call, outcome }) => call === 'write' && outcome === 'ok');
      const provisional = acknowledged.filter((write) => write.provisional === true).length;
      const violations = checkHistory(played.history).checks.flatMap((check) => check.violations);
      const { share, without } = availabilityOf(played, cut);
      const isWhole = played.history.healedAtMs !== undefined;
      if (violations.length > 0 || !isWhole) failed += 1;
      console.log(
        [
          `round ${round + 1}, ${cut.name}: ${operations.length} requests, ${acknowledged.length} writes acknowledged, ${provisional} of them provisionally`,
          cut.together.length > 0
            ? `  during the cut, ${(100 * share).toFixed(1)} % of the writes at the majority succeed; ${without} of ${played.spaces.length} spaces have no quorum there`
            : undefined,
          `  ${played.said.split('\n')[0]}`,
          ...violations.map((violation) => `  ${violation}`),
        ]
          .filter((line) => line !== undefined)
          .join('\n'),
      );
    }
  } catch (error) {
    failed += 1;
    throw error;
  } finally {
    hosts.remove();
    if (failed > 0) writeFileSync(join(directory, 'servers.log'), output());
    if (failed > 0) console.log(`data, logs and histories kept in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  }
}
process.exitCode = failed > 0 ? 1 : 0;

/** Ranked search by words or by vector on one node, beside what a user could pick instead. */
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding } from '../figure.js';
import { proportionalMegabytes } from '../process-facts.js';
import { median, type Aim } from '../ratio.js';
import { inTurns, ratioOf, Series } from '../rounds.js';
import { DIMENSION } from '../search/embeddings.js';
import { lancedb, sqlite } from '../search/libraries.js';
import { halfvec, postgres } from '../search/postgres.js';
import { LIMIT, type SearchKind, type SearchServer, type Settings } from '../search/search-system.js';
import { searchLoad, startEngram, startPeer, workloadOf, type Workload } from '../search/searchers.js';

const peers = [postgres, halfvec, sqlite, lancedb];

/** The parts of a figure are its peers. `engram` alone measures no peer. */
export function searchParts(kind: SearchKind): string[] {
  return ['engram', ...peers.filter(({ kinds }) => kinds.includes(kind)).map(({ name }) => name.toLowerCase())];
}

const WARM_SEARCHES = 15_000;
const CLIENTS = [1, 16] as const;
/** A peer gets the shortest candidate list with which it finds as many of the nearest vectors as Engram, and then with which it finds this share. */
const PEER_RECALL = 0.95;
const EFS = [20, 40, 60, 80, 100, 150, 200, 300, 400, 600, 1_000];

const aims: Readonly<Record<string, Aim>> = {
  'text, 1 client ÷ LanceDB': { atLeast: 1 },
  'text, 16 clients ÷ LanceDB': { atLeast: 2.5 },
  'text, 16 clients ÷ PostgreSQL': { atLeast: 1 },
  'text, 16 clients ÷ SQLite': { atLeast: 1 },
  'vectors, 1 client ÷ PostgreSQL': { atLeast: 1.2 },
  'vectors, 16 clients ÷ PostgreSQL': { atLeast: 1.2 },
  'vectors, 1 client ÷ halfvec': { atLeast: 1.2 },
  'vectors, 16 clients ÷ halfvec': { atLeast: 1.2 },
  'vectors, RAM (PSS) ÷ PostgreSQL': { atMost: 0.8 },
  'vectors, recall@10 of Engram': { atLeast: 0.98 },
};

export interface Searcher {
  readonly name: string;
  readonly server: SearchServer;
  readonly settings: Settings;
  readonly quality: number;
  /** One for each number of clients. */
  readonly series: readonly Series[];
  /** After each round with the most clients. */
  readonly megabytes: number[];
}

export async function measureSearch(
  world: BenchContext,
  kind: SearchKind,
  parts: readonly string[],
  embeddingsFile?: string,
): Promise<Figure> {
  const workload = workloadOf(world, kind, embeddingsFile);
  const wanted = peers.filter(({ name }) => parts.includes(name.toLowerCase()));
  const servers = [await startEngram(world, workload)];
  const searchers = [await searcherOf(world, 'Engram', servers[0]!, workload)];
  for (const peer of wanted.filter((one) => one.missing() === undefined)) {
    const server = await startPeer(world, peer, workload);
    servers.push(server);
    const settings = kind === 'vectors' ? { ef: await lowestEf(server, workload, searchers[0]!.quality) } : {};
    searchers.push(await searcherOf(world, peer.name, server, workload, settings));
    if (kind === 'vectors') {
      const ef = await lowestEf(server, workload, PEER_RECALL);
      searchers.push(await searcherOf(world, `${peer.name}, recall ${PEER_RECALL}`, server, workload, { ef }));
    }
    if (kind === 'text' && peer.offersAllWords)
      searchers.push(await searcherOf(world, `${peer.name}, all words`, server, workload, { allWords: true }));
  }
  await searchInTurns(world, searchers);
  await Promise.all(servers.map((server) => server.stop()));

  const [ours, ...others] = searchers as [Searcher, ...Searcher[]];
  const findings: Finding[] = [
    ...CLIENTS.flatMap((clients, at) =>
      others.map(({ name, series }) =>
        ratioOf(`${kind}, ${clientsOf(clients)} ÷ ${name}`, ours.series[at]!.perSecond, series[at]!.perSecond, '/s'),
      ),
    ),
    ...others
      .filter(({ name }) => peers.some((peer) => peer.name === name))
      .map(({ name, megabytes }) => ratioOf(`${kind}, RAM (PSS) ÷ ${name}`, ours.megabytes, megabytes, 'MB')),
    { label: `${kind}, RAM (PSS) of Engram`, value: median(ours.megabytes), unit: 'MB' },
    ...searchers.map(
      ({ name, quality, settings: { ef } }): Finding => ({
        label: `${kind}, recall@${LIMIT} of ${name}${ef === undefined ? '' : ` with ef ${ef}`}`,
        value: quality,
        unit: '',
      }),
    ),
    ...searchers.map(({ series }) => series[1]!.callersShare()),
    { label: `${kind}, recalls of Engram per core-second`, value: 1e6 / median(ours.series[1]!.micros), unit: '' },
  ];
  return {
    name: kind,
    title: `The ${LIMIT} best of ${world.sizes.memories} ${kind === 'text' ? 'texts' : `vectors of ${DIMENSION} dimensions`}, on one node`,
    bars: CLIENTS.flatMap((_, at) => searchers.map(({ series }) => series[at]!.bar())),
    findings: findings.map((finding) => ({ ...finding, ...(aims[finding.label] && { aim: aims[finding.label]! }) })),
    notes: [
      ...wanted.map((peer) =>
        peer.missing() === undefined
          ? `${peer.name}: ${peer.version()}.`
          : `${peer.name} was left out: ${peer.missing()}.`,
      ),
      kind === 'text'
        ? 'A cue is two to five words of one memory, and recall@10 is how often that memory is a hit. Any word matches, unless a row says "all words".'
        : 'recall@10 is against an exact scan. The peers use HNSW with m 16 and ef_construction 64.',
      'Every hit comes with its text. Each system was restarted after it was filled, and its files are in the page cache. PSS counts only the pages that were touched.',
    ],
  };
}

/** Checks the hits of a server, and warms it up. */
export async function searcherOf(
  world: BenchContext,
  name: string,
  server: SearchServer,
  workload: Workload,
  settings: Settings = {},
): Promise<Searcher> {
  world.progress(`${workload.kind}, warming up ${name}`);
  const quality = await workload.quality(server, settings);
  const [warmUp, ...series] = [16, ...CLIENTS].map(
    (clients) => new Series(searchLoad(`${name}, ${clientsOf(clients)}`, server, workload, settings), clients),
  );
  // Each connection to PostgreSQL maps the pages that it reads. Each thread of Engram compiles its code, which takes a
  // number of calls.
  const { rounds, warmUpMs } = world.sizes;
  for (let left = name.startsWith('Engram') ? rounds + 1 : 1; left > 0; left -= 1) {
    await warmUp!.round(warmUpMs * 0.75);
    if (warmUp!.latency.summary().n >= WARM_SEARCHES) break;
  }
  return { name, server, settings, quality, series, megabytes: [] };
}

export function searchInTurns(world: BenchContext, searchers: readonly Searcher[]): Promise<void> {
  return inTurns(world, searchers, world.sizes.rounds, async ({ series, server, megabytes }) => {
    for (const one of series) await one.round(world.sizes.roundMs / 7);
    megabytes.push(proportionalMegabytes(server.pid));
  });
}

async function lowestEf(server: SearchServer, workload: Workload, recall: number): Promise<number> {
  for (const ef of EFS) if ((await workload.quality(server, { ef })) >= recall) return ef;
  return EFS.at(-1)!;
}

const clientsOf = (count: number): string => (count === 1 ? '1 client' : `${count} clients`);

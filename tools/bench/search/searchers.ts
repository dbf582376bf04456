/** Fills and starts the systems that are searched, and makes loads of them. */
import type { BenchContext } from '../bench-context.js';
import { keywordsOf } from '../corpus.js';
import { FILLED_SPACE, fillNode } from '../filled-node.js';
import { expectMemories } from '../node-api.js';
import { familySeconds } from '../process-facts.js';
import type { Load } from '../rounds.js';
import { Embeddings, vectorJson } from './embeddings.js';
import { readEmbeddings } from './file-embeddings.js';
import { httpSearch } from './http-search.js';
import {
  LIMIT,
  type Peer,
  type Query,
  type Row,
  type SearchKind,
  type SearchServer,
  type Settings,
} from './search-system.js';

/** The queries whose hits are checked. */
const CHECKED = 100;
const QUERIES = 1_000;
const BATCH = 2_000;
/** Engram also returns the neighbours in time of a match, which would count as misses. So vectors lie days apart. */
const VECTOR_STEP_MS = 2 * 86_400_000;

export interface Workload {
  readonly kind: SearchKind;
  readonly queries: readonly Query[];
  row(index: number): Row;
  /** Of the memories that the first queries should find, the share that they find. */
  quality(server: SearchServer, settings: Settings): Promise<number>;
}

export function workloadOf({ corpus, sizes }: BenchContext, kind: SearchKind, embeddingsFile?: string): Workload {
  const embed = () =>
    embeddingsFile === undefined
      ? new Embeddings(sizes.memories, CHECKED)
      : readEmbeddings(embeddingsFile, sizes.memories, CHECKED);
  const embeddings = kind === 'vectors' ? embed() : undefined;
  const cues = Array.from({ length: QUERIES }, (_, index) => corpus.cue(index));
  const queries =
    embeddings?.cues.map((vector) => ({ vector })) ?? cues.map(({ text }) => ({ words: keywordsOf(text) }));
  const wanted = embeddings?.nearest(LIMIT) ?? cues.slice(0, CHECKED).map(({ memory }) => [memory]);
  return {
    kind,
    queries,
    row: (id) => ({
      id,
      content: corpus.memory(id).content,
      ...(embeddings && { vector: vectorJson(embeddings.memory(id)) }),
    }),
    async quality(server, settings) {
      let found = 0;
      for (const [at, memories] of wanted.entries()) {
        const hits = await server.search(queries[at]!, settings);
        found += memories.filter((index) => hits.includes(corpus.memory(index).content)).length;
      }
      return found / wanted.flat().length;
    },
  };
}

export async function startEngram(world: BenchContext, { kind, row }: Workload): Promise<SearchServer> {
  const bodyOf = (index: number): Buffer => {
    const { content, vector, owners } = row(index);
    const fields = JSON.stringify({
      memory_space: FILLED_SPACE,
      content,
      when: new Date(index * VECTOR_STEP_MS),
      metadata: owners,
    });
    return Buffer.from(vector === undefined ? fields : `${fields.slice(0, -1)},"embedding":${vector}}`);
  };
  const name = row(0).owners ? `${kind}-by-owner` : kind;
  const { dataDirectory } = await (name === 'text' ? world.filled() : fillNode(world, name, bodyOf));
  const node = await world.startNode(dataDirectory);
  await expectMemories(node.url, FILLED_SPACE, world.sizes.memories);
  return {
    pid: node.pid,
    stop: () => node.kill('SIGTERM'),
    ...httpSearch(node.url, '/api/v1/recall', (query) => ({
      cue: {
        ...('words' in query ? { text: query.words.join(' ') } : { embedding: query.vector }),
        ...(query.only && { metadata: Object.fromEntries([query.only]) }),
      },
      spaces: [FILLED_SPACE],
      limit: LIMIT,
    })),
  };
}

export async function startPeer(world: BenchContext, peer: Peer, { kind, row }: Workload): Promise<SearchServer> {
  const { memories } = world.sizes;
  function* batches(): Generator<Row[]> {
    for (let from = 0; from < memories; from += BATCH)
      yield Array.from({ length: Math.min(BATCH, memories - from) }, (_, at) => row(from + at));
  }
  const directory = await world.kept(`${peer.name}-${kind}`, [peer.version(), row(0)], async (empty) => {
    world.progress(`${kind}, filling ${peer.name} with ${memories}`);
    await peer.fill(empty, kind, batches());
    return empty;
  });
  return peer.start(directory, world.directory());
}

/** Its nth round begins with the same query for every system. */
export function searchLoad(label: string, server: SearchServer, { queries }: Workload, settings: Settings = {}): Load {
  let rounds = 0;
  return {
    label,
    cpuSeconds: () => familySeconds(server.pid),
    open: (count) => server.callers(queries, settings, count, 137 * rounds++),
  };
}

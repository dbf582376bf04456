/** PostgreSQL with a GIN index for words and pgvector's HNSW, asked with prepared statements and binary vectors. */
import { join } from 'node:path';
import {
  initialize,
  missingPostgres,
  postgresVersion,
  serve,
  type Client,
  type Statement,
} from '../postgres-server.js';
import { diskBytes } from '../process-facts.js';
import { DIMENSION } from './embeddings.js';
import { LIMIT, type Peer, type Query, type Settings } from './search-system.js';

const BUFFERS_MB_TO_FILL = 1_024;
/** An index is built in RAM, and a short query pays for neither workers nor compilation. */
const configuration = [
  'maintenance_work_mem=4GB',
  'work_mem=64MB',
  'max_parallel_maintenance_workers=0',
  'max_parallel_workers_per_gather=0',
  'random_page_cost=1.1',
  'jit=off',
];

type VectorType = 'vector' | 'halfvec';

const postgresWith = (type: VectorType, indexed: 'searched' | 'owners' = 'searched'): Peer => ({
  name: 'PostgreSQL',
  kinds: ['text', 'vectors'],
  offersAllWords: true,
  missing: missingPostgres,
  version: postgresVersion,

  async fill(directory, kind, batches) {
    initialize(directory);
    const { connect, stop } = await serve(directory, BUFFERS_MB_TO_FILL, configuration);
    const db = await connect();
    const [column, value, index] =
      kind === 'text'
        ? ['tsvector', "to_tsvector('english', content)", 'gin (searched)']
        : [`${type}(${DIMENSION})`, `vector::${type}`, `hnsw (searched ${type}_ip_ops)`];
    await db.query(`create extension vector; create table memories (id int primary key, content text, searched ${column}, user_id int, team_id int);
      alter table memories alter searched set storage plain`);
    const text = `insert into memories select id, content, ${value}, user_id, team_id
      from unnest($1::int[], $2::text[], $3::text[], $4::int[], $5::int[]) as batch(id, content, vector, user_id, team_id)`;
    for (const rows of batches)
      await db.query({
        text,
        values: [
          ...(['id', 'content', 'vector'] as const).map((field) => rows.map((row) => row[field])),
          ...(['user', 'team'] as const).map((owner) => rows.map(({ owners }) => owners?.[owner])),
        ],
      });
    for (const each of indexed === 'owners' ? ['btree (user_id)', 'btree (team_id)'] : [index])
      await db.query(`create index on memories using ${each}`);
    await db.query('vacuum analyze memories');
    await stop();
  },

  async start(directory) {
    // All data fits into the buffers. More of them would only add to its RAM.
    const { connect, ...server } = await serve(
      directory,
      Math.ceil(diskBytes(join(directory, 'db/base')) / 1e6),
      configuration,
    );
    // Each connection is a process with caches of its own, so connections last for all rounds.
    const pool: Promise<Client>[] = [];
    const connection = async (at: number, { ef }: Settings): Promise<Client> => {
      const db = await (pool[at] ??= connect());
      if (ef !== undefined) await db.query(`set hnsw.ef_search = ${ef}`);
      return db;
    };
    return {
      ...server,
      async search(query, settings) {
        const { rows } = await (await connection(0, settings)).query(statementOf(query, settings, type));
        return rows.map(({ content }) => content);
      },
      callers(queries, settings, count, first) {
        const statements = queries.map((query) => statementOf(query, settings, type));
        let sent = first;
        return Promise.all(
          Array.from({ length: count }, async (_, at) => {
            const db = await connection(at, settings);
            return { ask: () => db.query(statements[sent++ % statements.length]!).then(() => true) };
          }),
        );
      },
    };
  },
});

export const postgres = postgresWith('vector');
/** For searches with a filter. HNSW would apply that to its hits, and leave few of them. */
export const postgresByOwner: Peer = { ...postgresWith('vector', 'owners'), name: 'PostgreSQL-by-owner' };
/** PostgreSQL with vectors of 16-bit floats. */
export const halfvec: Peer = { ...postgresWith('halfvec'), name: 'halfvec', kinds: ['vectors'] };

function statementOf(query: Query, { allWords }: Settings, type: VectorType): Statement {
  const [owner, ...number] = query.only ?? [];
  const filter = owner === undefined ? 'true' : `${owner}_id = $2`;
  if ('words' in query)
    return {
      name: `${allWords ? 'all' : 'any'} ${filter}`,
      text: `select content from memories, to_tsquery('english', $1) cue where ${filter} and searched @@ cue order by ts_rank(searched, cue) desc limit ${LIMIT}`,
      values: [query.words.join(allWords ? ' & ' : ' | '), ...number],
    };
  const binary = Buffer.alloc(4 + 4 * DIMENSION);
  binary.writeUInt16BE(DIMENSION);
  query.vector.forEach((component, at) => binary.writeFloatBE(component, 4 + 4 * at));
  return {
    name: `vector ${filter}`,
    text: `select content from memories where ${filter} order by searched <#> $1::vector::${type} limit ${LIMIT}`,
    values: [binary, ...number],
  };
}

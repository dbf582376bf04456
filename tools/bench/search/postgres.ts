/** PostgreSQL with a GIN index for words and pgvector's HNSW, asked with prepared statements and binary vectors. */
import { execFileSync, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chownSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { diskBytes } from '../process-facts.js';
import { DIMENSION } from './embeddings.js';
import { missingPackage, requirePackage } from './peer-packages.js';
import { startPeerProcess } from './peer-process.js';
import { LIMIT, type Peer, type Query, type Settings } from './search-system.js';

interface Statement {
  readonly name?: string;
  readonly text: string;
  readonly values: readonly unknown[];
}

interface Client {
  connect(): Promise<void>;
  query(statement: string | Statement): Promise<{ rows: { content: string }[] }>;
  on(event: 'error', listener: () => void): void;
}

/** PostgreSQL refuses to run as root. */
const user = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

const BUFFERS_MB_TO_FILL = 1_024;
/** An index is built in RAM, and a short query pays for neither workers nor compilation. */
const configuration = [
  'listen_addresses=127.0.0.1',
  'unix_socket_directories=',
  'maintenance_work_mem=4GB',
  'work_mem=64MB',
  'max_parallel_maintenance_workers=0',
  'max_parallel_workers_per_gather=0',
  'random_page_cost=1.1',
  'jit=off',
];

export const postgres: Peer = {
  name: 'PostgreSQL',
  kinds: ['text', 'vectors'],
  offersAllWords: true,
  missing: () =>
    programs() === undefined
      ? 'PostgreSQL with pgvector is not on the path (Debian 13: apt-get install postgresql-17-pgvector; conda-forge: postgresql pgvector)'
      : missingPackage('pg'),
  version: () => execFileSync(join(programs()!, 'postgres'), ['--version'], { env: {}, encoding: 'utf8' }).trim(),

  async fill(directory, kind, batches) {
    const passwordFile = join(directory, 'password');
    writeFileSync(passwordFile, randomUUID(), { mode: 0o600 });
    if (user) for (const path of [directory, passwordFile]) chownSync(path, user.uid, user.gid);
    const options = [
      '-D',
      'db',
      '-U',
      'bench',
      '-A',
      'scram-sha-256',
      '--pwfile=password',
      '-E',
      'UTF8',
      '--no-locale',
      '--no-sync',
    ];
    execFileSync(join(programs()!, 'initdb'), options, {
      ...user,
      cwd: directory,
      env: { HOME: directory },
      stdio: 'pipe',
    });
    const { connect, stop } = await serve(directory, BUFFERS_MB_TO_FILL);
    const db = await connect();
    const [column, value, index] =
      kind === 'text'
        ? ['tsvector', "to_tsvector('english', content)", 'gin (searched)']
        : [`vector(${DIMENSION})`, 'vector::vector', 'hnsw (searched vector_ip_ops)'];
    await db.query(`create extension vector; create table memories (id int primary key, content text, searched ${column});
      alter table memories alter searched set storage plain`);
    const text = `insert into memories select id, content, ${value} from unnest($1::int[], $2::text[], $3::text[]) as batch(id, content, vector)`;
    for (const rows of batches)
      await db.query({
        text,
        values: (['id', 'content', 'vector'] as const).map((field) => rows.map((row) => row[field])),
      });
    await db.query(`create index on memories using ${index}`);
    await db.query('vacuum analyze memories');
    await stop();
  },

  async start(directory) {
    // All data fits into the buffers. More of them would only add to its RAM.
    const { connect, ...server } = await serve(directory, Math.ceil(diskBytes(join(directory, 'db/base')) / 1e6));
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
        const { rows } = await (await connection(0, settings)).query(statementOf(query, settings));
        return rows.map(({ content }) => content);
      },
      callers(queries, settings, count, first) {
        const statements = queries.map((query) => statementOf(query, settings));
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
};

function statementOf(query: Query, { allWords }: Settings): Statement {
  if ('words' in query)
    return {
      name: allWords ? 'all' : 'any',
      text: `select content from memories, to_tsquery('english', $1) cue where searched @@ cue order by ts_rank(searched, cue) desc limit ${LIMIT}`,
      values: [query.words.join(allWords ? ' & ' : ' | ')],
    };
  const binary = Buffer.alloc(4 + 4 * DIMENSION);
  binary.writeUInt16BE(DIMENSION);
  query.vector.forEach((component, at) => binary.writeFloatBE(component, 4 + 4 * at));
  return {
    name: 'vector',
    text: `select content from memories order by searched <#> $1 limit ${LIMIT}`,
    values: [binary],
  };
}

async function serve(directory: string, buffersMb: number) {
  const [port] = await freePorts(1);
  const { Client } = requirePackage('pg') as { Client: new (options: object) => Client & { end(): Promise<void> } };
  const password = readFileSync(join(directory, 'password'), 'utf8');
  const connect = async () => {
    const db = new Client({ host: '127.0.0.1', port, user: 'bench', password, database: 'postgres', ssl: false });
    // The stop of the server ends its connections.
    db.on('error', () => undefined);
    await db.connect();
    return db;
  };
  const options = [
    '-D',
    'db',
    '-p',
    `${port}`,
    '-B',
    `${buffersMb}MB`,
    ...configuration.flatMap((setting) => ['-c', setting]),
  ];
  const probe = async (): Promise<void> => (await connect()).end();
  return { connect, ...(await startPeerProcess([join(programs()!, 'postgres'), ...options], directory, probe, user)) };
}

/** The directory of an installation that has pgvector. Debian's are not on the path. */
function programs(): string | undefined {
  const debian = '/usr/lib/postgresql';
  const installed = existsSync(debian) ? readdirSync(debian).map((version) => join(debian, version, 'bin')) : [];
  return [...(process.env['PATH'] ?? '').split(delimiter), ...installed].find((directory) => {
    if (!existsSync(join(directory, 'postgres'))) return false;
    const { stdout } = spawnSync(join(directory, 'pg_config'), ['--sharedir'], { env: {}, encoding: 'utf8' });
    return existsSync(join((stdout ?? '').trim(), 'extension/vector.control'));
  });
}

/** PostgreSQL doing the job of a cluster: it indexes the words, and commits once one of two standbys has synced. */
import { setTimeout as pause } from 'node:timers/promises';
import type { BenchContext } from '../bench-context.js';
import { initialize, serve, type Client, type PostgresServer, type Statement } from '../postgres-server.js';
import { familySeconds } from '../process-facts.js';
import type { Load } from '../rounds.js';
import { BULK_ITEMS, bulkBodies } from './memories.js';

const BUFFERS_MB = 512;
const STANDBY_LIMIT_MS = 30_000;
/** Neither a checkpoint nor a vacuum falls into a round of another system. */
const settings = ['synchronous_standby_names=ANY 1 (*)', 'max_wal_size=8GB', 'checkpoint_timeout=1h', 'autovacuum=off'];
const schema = `
  create table memories (
    memory_space text, id bigserial, stored_at timestamptz default now(), content text, tags text[],
    primary key (memory_space, id));
  create index words on memories using gin (to_tsvector('english', content))`;
const insert = 'insert into memories (memory_space, content, tags)';

/** @param memories As JSON. */
export async function withPostgresLoads<Result>(
  world: BenchContext,
  memories: readonly Buffer[],
  measure: (loads: { readonly single: Load; readonly bulk: Load }) => Promise<Result>,
): Promise<Result> {
  const servers: PostgresServer[] = [];
  const directories = [world.directory(), world.directory(), world.directory()];
  try {
    for (const directory of directories) {
      initialize(directory, servers[0] && { directory: directories[0]!, port: servers[0].port });
      servers.push(await serve(directory, BUFFERS_MB, settings));
    }
    const admin = await servers[0]!.connect();
    await untilStandbysVote(admin);
    await admin.query(schema);
    const pool: Promise<Client>[] = [];
    let sent = 0;
    const loadOf = (how: string, statements: readonly Statement[]): Load => ({
      label: `3 × PostgreSQL, ${how}`,
      cpuSeconds: () => servers.reduce((sum, { pid }) => sum + familySeconds(pid), 0),
      open: (count) =>
        Promise.all(
          Array.from({ length: count }, async (_, at) => {
            const db = await (pool[at] ??= servers[0]!.connect());
            return { ask: () => db.query(statements[sent++ % statements.length]!).then(() => true) };
          }),
        ),
      finish: () => admin.query("select gin_clean_pending_list('words')"),
    });
    return await measure({
      single: loadOf('to the primary', memories.map(insertOne)),
      bulk: { ...loadOf(`batches of ${BULK_ITEMS}`, bulkBodies(memories).map(insertMany)), items: BULK_ITEMS },
    });
  } finally {
    for (const server of servers) await server.stop();
  }
}

function insertOne(json: Buffer): Statement {
  const { memory_space, content, tags } = JSON.parse(json.toString()) as Record<string, unknown>;
  return { name: 'one', text: `${insert} values ($1, $2, $3) returning id`, values: [memory_space, content, tags] };
}

function insertMany(json: Buffer): Statement {
  const text = `${insert} select memory_space, content, tags from json_populate_recordset(null::memories, $1) returning id`;
  return { name: 'many', text, values: [json.toString()] };
}

async function untilStandbysVote(primary: Client): Promise<void> {
  for (const until = performance.now() + STANDBY_LIMIT_MS; performance.now() < until; await pause(100))
    if ((await primary.query("select 1 from pg_stat_replication where sync_state = 'quorum'")).rows.length === 2)
      return;
  throw new Error('the standbys of PostgreSQL have not connected');
}

/** SQLite FTS5 or LanceDB behind `node:http`. It is plain JavaScript, so that no compiler adds to its RAM. */
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const [packages, name, directory, port] = process.argv.slice(2);
const library = createRequire(join(packages, 'package.json'))(name);

function sqlite() {
  const db = new library(join(directory, 'db'));
  db.exec(`pragma journal_mode = wal; pragma mmap_size = 2000000000;
    create virtual table if not exists memories using fts5(content, tokenize = 'porter unicode61')`);
  const insert = db.prepare('insert into memories values (?)');
  const find = db.prepare('select content from memories where memories match ? order by rank limit ?');
  return {
    add: db.transaction((rows) => rows.forEach(({ content }) => insert.run(content))),
    index: () => void db.exec("insert into memories(memories) values ('optimize'); pragma wal_checkpoint(truncate)"),
    search: ({ words, allWords, limit }) =>
      find.all(words.map((word) => `"${word}"`).join(allWords ? ' AND ' : ' OR '), limit),
  };
}

async function lancedb() {
  const db = await library.connect(join(directory, 'db'));
  let table = await db.openTable('memories').catch(() => undefined);
  return {
    async add(rows) {
      if (table) await table.add(rows);
      else table = await db.createTable('memories', rows);
    },
    async index(kind) {
      await table.optimize({ cleanupOlderThan: new Date() });
      if (kind === 'text') return table.createIndex('content', { config: library.Index.fts({ stem: true }) });
      const config = library.Index.hnswSq({ distanceType: 'cosine', numPartitions: 1, m: 16, efConstruction: 64 });
      return table.createIndex('vector', { config });
    },
    async search({ words, vector, ef, limit }) {
      const query = words
        ? table.query().fullTextSearch(words.join(' ')).select(['content', '_score'])
        : table.vectorSearch(vector).distanceType('cosine').ef(ef).refineFactor(2).select(['content', '_distance']);
      return (await query.limit(limit).toArray()).map(({ content }) => ({ content }));
    },
  };
}

const calls = { ready() {}, ...(name === 'better-sqlite3' ? sqlite() : await lancedb()) };
const server = createServer((request, response) => {
  const chunks = [];
  request.on('data', (chunk) => chunks.push(chunk));
  request.on('end', async () => {
    try {
      const memories = await calls[request.url.slice(1)](JSON.parse(Buffer.concat(chunks).toString()));
      response.end(JSON.stringify({ memories }));
    } catch (error) {
      response.statusCode = 500;
      response.end(String(error));
    }
  });
});
server.keepAliveTimeout = 600_000;
server.listen(Number(port), '127.0.0.1');

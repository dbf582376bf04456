// Serves the search of `search.ts` over HTTP. A POST adds its body as a document, and `GET /?q=WORD` searches.
//
//   npx tsx sharded-search.ts HTTP_PORT OWN_PORT OTHER_PORTS...
import { createServer, type IncomingMessage } from 'node:http';
import { startSearch } from './search.js';

const [httpPort = '8401', ...ports] = process.argv.slice(2);
const [own = '7401'] = ports;
const documentCharactersMax = 1_000;

const service = await startSearch({
  name: `search-${own}`,
  listen: `127.0.0.1:${own}`,
  peers: ports.map((port) => `127.0.0.1:${port}`),
  key: process.env['CLUSTER_KEY'],
  directory: `data/search-${own}`,
});
await service.ready();

async function respond(request: IncomingMessage): Promise<[status: number, body: unknown]> {
  if (request.method === 'POST') {
    let text = '';
    for await (const chunk of request.setEncoding('utf8')) if (text.length <= documentCharactersMax) text += chunk;
    if (text.length > documentCharactersMax)
      return [413, `A document has at most ${documentCharactersMax} characters.`];
    await service.add(text);
    return [201, 'added'];
  }
  const query = new URL(request.url!, 'http://localhost').searchParams;
  const { hits, coverage, missing } = await service.find(query.get('q') ?? '', Number(query.get('limit') ?? 10));
  return [200, { hits, coverage, missing: missing.map(({ shard }) => shard), searches: service.searches() }];
}

const server = createServer(async (request, response) => {
  const [status, body] = await respond(request).catch((error) => [
    error.code === 'invalid_options' ? 400 : 503,
    error.message,
  ]);
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
});
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`search-${own} serves http://127.0.0.1:${httpPort}`));

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, async () => {
    server.close();
    await service.close({ permanent: false });
  });

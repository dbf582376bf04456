// Serves the cache of `cache.ts` over HTTP.
//
//   npx tsx sharded-cache.ts HTTP_PORT OWN_PORT OTHER_PORTS...
import { createServer } from 'node:http';
import { systemHost } from '@engram/kernel/node';
import { startCache } from './cache.js';

const [httpPort = '8001', ...ports] = process.argv.slice(2);
const [own = '7001'] = ports;
const valueCharactersMax = 16_384;

const peers = ports.map((port) => `127.0.0.1:${port}`);
const cache = await startCache({ host: systemHost, name: `cache-${own}`, address: `127.0.0.1:${own}`, peers });

const server = createServer(async (request, response) => {
  const key = request.url!.slice(1);
  if (key === '') return void response.end(`${cache.members()}\n`);
  try {
    let body = '';
    for await (const chunk of request.setEncoding('utf8')) if (body.length <= valueCharactersMax) body += chunk;
    if (body.length > valueCharactersMax) return void response.writeHead(413).end();
    const { owner, value } = await cache.ask(key, request.method === 'PUT' ? body : undefined);
    response.writeHead(value === undefined ? 404 : 200, { owner }).end(value);
  } catch (error) {
    // The owner may have died. Within seconds all processes know, and the key has another.
    response.writeHead(503, { 'retry-after': '1' }).end(`${error}\n`);
  }
});
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`cache-${own} serves http://127.0.0.1:${httpPort}`));

process.once('SIGINT', async () => {
  server.close();
  await cache.close();
});

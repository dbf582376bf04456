// A cache whose keys are spread over its processes. Any process answers for any key.
// When one dies, only its keys are lost, and the others take them over.
//
//   npx tsx sharded-cache.ts HTTP_PORT OWN_PORT OTHER_PORTS...
import { createServer } from 'node:http';
import { ownersOf } from '@engram/placement';
import { createSwim } from '@engram/swim';

const [httpPort = '8001', ...ports] = process.argv.slice(2);
const [own = '7001'] = ports;
const entriesMax = 10_000;
const valueCharactersMax = 16_384;

const node = await createSwim({
  cluster: 'cache',
  name: `cache-${own}`,
  bind: `127.0.0.1:${own}`,
  seeds: ports.map((port) => `127.0.0.1:${port}`),
  preset: 'fast',
});

/** With a value it is a write. The answer has the value that the key now has. */
interface Entry {
  key: string;
  value?: string | undefined;
}

// The keys that this process owns, the one that was used longest ago first.
const entries = new Map<string, string>();
node.handle((bytes) => {
  const { key, value = entries.get(key) } = JSON.parse(Buffer.from(bytes).toString()) as Entry;
  entries.delete(key);
  if (value !== undefined) entries.set(key, value);
  if (entries.size > entriesMax) entries.delete(entries.keys().next().value!);
  return JSON.stringify({ key, value });
});

const ownerOf = (key: string) => ownersOf(key, node.members.reachable)[0] ?? node.self;

// A key that moved away may be written there. If it came back, the value here would be stale.
node.on('change', () => {
  for (const key of entries.keys()) if (ownerOf(key).name !== node.name) entries.delete(key);
});
// The same holds for all keys, if the others took this process for dead.
node.on('refuted', () => entries.clear());

const server = createServer(async (request, response) => {
  const key = request.url!.slice(1);
  if (key === '') return void response.end(`${node.members.reachable.map(({ name }) => name).sort()}\n`);
  try {
    let body = '';
    for await (const chunk of request.setEncoding('utf8')) if (body.length <= valueCharactersMax) body += chunk;
    if (body.length > valueCharactersMax) return void response.writeHead(413).end();
    const owner = ownerOf(key);
    const asked: Entry = { key, value: request.method === 'PUT' ? body : undefined };
    const answer = await node.request(owner, JSON.stringify(asked), { timeoutMs: 2_000 });
    const { value } = JSON.parse(Buffer.from(answer).toString()) as Entry;
    response.writeHead(value === undefined ? 404 : 200, { owner: owner.name }).end(value);
  } catch (error) {
    // The owner may have died. Within seconds all processes know, and the key has another.
    response.writeHead(503, { 'retry-after': '1' }).end(`${error}\n`);
  }
});

await node.join();
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`${node.name} serves http://127.0.0.1:${httpPort}`));

process.once('SIGINT', async () => {
  server.close();
  await node.leave();
  await node.close();
});

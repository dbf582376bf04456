/** Requests to the API that the figures need in addition to the load. */
import { Readable } from 'node:stream';
import { request } from 'undici';

/** The number of memories in a space, or 0 if the space does not exist. */
export async function countMemories(url: string, space: string): Promise<number> {
  const { statusCode, body } = await request(`${url}/api/v1/spaces/${space}`);
  const answer = (await body.json()) as { memories: number };
  if (statusCode === 404) return 0;
  if (statusCode !== 200) throw new Error(`the space ${space} answered ${statusCode}: ${JSON.stringify(answer)}`);
  return answer.memories;
}

/** Checks that all acknowledged memories exist. @throws Error if not, because the figure would be wrong */
export async function expectMemories(url: string, space: string, expected: number): Promise<void> {
  const found = await countMemories(url, space);
  if (found !== expected)
    throw new Error(
      `${expected} memories were acknowledged in the space ${space}, but it holds ${found}: this run measured nothing`,
    );
}

/** Stores lines of JSON in one streamed request and counts the results. @returns the number of stored memories */
export async function storeStreamed(url: string, lines: Iterable<Buffer>): Promise<number> {
  const { statusCode, body } = await request(`${url}/api/v1/memory/batch`, {
    method: 'POST',
    headers: { 'content-type': 'application/x-ndjson' },
    body: Readable.from(chunksOf(lines), { objectMode: false }),
  });
  if (statusCode !== 200) throw new Error(`the stream was answered ${statusCode}: ${await body.text()}`);
  let stored = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    const refused = chunk.indexOf('"refused"');
    if (refused !== -1) throw new Error(`a line was ${chunk.toString('utf8', refused, refused + 500)}`);
    for (let at = chunk.indexOf(0x0a); at !== -1; at = chunk.indexOf(0x0a, at + 1)) stored += 1;
  }
  return stored;
}

const CHUNK_BYTES = 65_536;

/** Combines lines, because one write per line would measure the client. */
function* chunksOf(lines: Iterable<Buffer>): Generator<Buffer> {
  let gathered: Buffer[] = [];
  let bytes = 0;
  for (const line of lines) {
    gathered.push(line);
    bytes += line.length;
    if (bytes < CHUNK_BYTES) continue;
    yield Buffer.concat(gathered);
    gathered = [];
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(gathered);
}

/** Recalls by text. @throws Error unless it finds something, and is complete */
export async function recallOnce(url: string, space: string, text: string): Promise<void> {
  const { statusCode, body } = await request(`${url}/api/v1/recall`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ cue: { text }, spaces: [space], limit: 10, timeout_ms: 60_000 }),
  });
  const response = await body.text();
  if (statusCode !== 200 || !response.includes('"score"'))
    throw new Error(`a recall in ${space} was answered ${statusCode}: ${response.slice(0, 500)}`);
  const { partial, missing } = JSON.parse(response) as { partial: boolean; missing?: unknown };
  if (partial) throw new Error(`a recall in ${space} was partial: ${JSON.stringify(missing)}`);
}

/** Tries to store one memory. */
export async function isAccepted(url: string, json: Buffer): Promise<boolean> {
  const headers = { 'content-type': 'application/json' };
  const { statusCode, body } = await request(`${url}/api/v1/memory`, { method: 'POST', headers, body: json });
  await body.dump();
  return statusCode === 201;
}

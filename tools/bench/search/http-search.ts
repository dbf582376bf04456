import { request } from 'undici';
import { httpCallers } from '../http-load.js';
import type { Query, SearchServer, Settings } from './search-system.js';

/** Searches a server whose response is `{ memories: [{ content }] }`. */
export function httpSearch(
  url: string,
  path: string,
  bodyOf: (
    query: ({ words: readonly string[] } | { vector: number[] }) & Pick<Query, 'only'>,
    settings: Settings,
  ) => object,
): Pick<SearchServer, 'search' | 'callers'> {
  const json = (query: Query, settings: Settings): string =>
    JSON.stringify(bodyOf('vector' in query ? { ...query, vector: [...query.vector] } : query, settings));
  const check = (body: Buffer): void => {
    if (!body.includes('"content"')) throw new Error(`a search found nothing: ${body.toString().slice(0, 500)}`);
  };
  return {
    async search(query, settings) {
      const { memories } = (await postJson(url + path, json(query, settings))) as { memories: { content: string }[] };
      return memories.map(({ content }) => content);
    },
    callers(queries, settings, count, first) {
      const bodies = queries.map((query) => Buffer.from(json(query, settings)));
      return httpCallers(url, { path, bodies, expectStatus: 200, check }, count, first);
    },
  };
}

/** Has no time limit, because building an index can take an hour. */
export async function postJson(url: string, json: string): Promise<unknown> {
  const headers = { 'content-type': 'application/json' };
  const { statusCode, body } = await request(url, { method: 'POST', headers, body: json, headersTimeout: 0 });
  if (statusCode !== 200) throw new Error(`${url} answered ${statusCode}: ${(await body.text()).slice(0, 500)}`);
  return body.json();
}

import { Pool, type Dispatcher } from 'undici';
import type { Conversation } from './dataset.js';
import { cutOff, vectorOf, type Asked, type Search, type Vectors } from './measure.js';

/** Number of memories per request. */
const batchSize = 200;

export interface OverHttp {
  /** Stores a conversation in its own space. A repetition changes nothing, because ids and content are the same. */
  store(conversation: Conversation): Promise<void>;
  search(asked: Asked): Search;
  close(): Promise<void>;
}

/** Recall through the public API of a running server. Turns are stored with their vectors if there are any. */
export function overHttp(url: string, vectors?: Vectors): OverHttp {
  const pool = new Pool(url, { connections: 4 });
  return {
    store: (conversation) => store(pool, conversation, vectors),
    search:
      (asked) =>
      (conversation, { text }) =>
        recallIds(pool, spaceOf(conversation), {
          ...(asked !== 'vector' && { text }),
          ...(asked !== 'text' && embeddingOf(vectors, text)),
        }),
    close: () => pool.close(),
  };
}

interface RecallAnswer {
  readonly memories: readonly { readonly id: string }[];
}
interface StoreAnswer {
  readonly id?: string;
  readonly error?: { readonly code: string; readonly message: string };
}

/** The ids of the first hits for a cue, best first. */
export async function recallIds(
  server: Dispatcher,
  space: string,
  cue: object,
  minConfidence?: number,
): Promise<string[]> {
  const answer = await post(server, '/api/v1/recall', {
    cue,
    spaces: [space],
    limit: cutOff,
    min_confidence: minConfidence,
  });
  return (answer as RecallAnswer).memories.map((memory) => memory.id);
}

/** Stores memories in this order. @throws Error if the server refuses one */
export async function storeAll(server: Dispatcher, memories: readonly { readonly id: string }[]): Promise<void> {
  for (let from = 0; from < memories.length; from += batchSize) {
    const batch = memories.slice(from, from + batchSize);
    const results = (await post(server, '/api/v1/memory/batch', batch)) as readonly StoreAnswer[];
    if (results.length !== batch.length)
      throw new Error(`the server answered ${results.length} results for ${batch.length} memories`);
    const refused = results.findIndex((result) => result.error !== undefined);
    if (refused !== -1)
      throw new Error(`the server refused "${batch[refused]!.id}": ${JSON.stringify(results[refused]!.error)}`);
  }
}

function store(pool: Pool, conversation: Conversation, vectors: Vectors | undefined): Promise<void> {
  return storeAll(
    pool,
    conversation.turns.map(({ id, content, tags, whenMs }) => ({
      id,
      content,
      tags,
      when: new Date(whenMs).toISOString(),
      memory_space: spaceOf(conversation),
      ...embeddingOf(vectors, content),
    })),
  );
}

function embeddingOf(vectors: Vectors | undefined, text: string): { readonly embedding?: readonly number[] } {
  const vector = vectorOf(vectors, text);
  return vector === undefined ? {} : { embedding: [...vector] };
}

function spaceOf(conversation: Conversation): string {
  return `locomo-${conversation.name}`;
}

async function post(server: Dispatcher, path: string, body: unknown): Promise<unknown> {
  const response = await server.request({
    method: 'POST',
    path,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  const text = await response.body.text();
  if (response.statusCode >= 300)
    throw new Error(`POST ${path} answered ${response.statusCode}: ${text.slice(0, 500)}`);
  return JSON.parse(text);
}

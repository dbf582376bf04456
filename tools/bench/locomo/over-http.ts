import { Pool } from 'undici';
import type { Conversation } from './dataset.js';
import { cutOff, vectorOf, type Asked, type Search, type Vectors } from './measure.js';

/** Number of turns per request. */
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
      async (conversation, { text }) => {
        const answer = await post(pool, '/api/v1/recall', {
          cue: { ...(asked !== 'vector' && { text }), ...(asked !== 'text' && embeddingOf(vectors, text)) },
          spaces: [spaceOf(conversation)],
          limit: cutOff,
        });
        return (answer as RecallAnswer).memories.map((memory) => memory.id);
      },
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

async function store(pool: Pool, conversation: Conversation, vectors: Vectors | undefined): Promise<void> {
  for (let from = 0; from < conversation.turns.length; from += batchSize) {
    const turns = conversation.turns.slice(from, from + batchSize);
    const answer = await post(
      pool,
      '/api/v1/memory/batch',
      turns.map(({ id, content, tags, whenMs }) => ({
        id,
        content,
        tags,
        when: new Date(whenMs).toISOString(),
        memory_space: spaceOf(conversation),
        ...embeddingOf(vectors, content),
      })),
    );
    const results = answer as readonly StoreAnswer[];
    const refused = results.find((result) => result.error !== undefined);
    if (refused !== undefined) throw new Error(`the server refused a turn: ${JSON.stringify(refused.error)}`);
    if (results.length !== turns.length)
      throw new Error(`the server answered ${results.length} results for ${turns.length} turns`);
  }
}

function embeddingOf(vectors: Vectors | undefined, text: string): { readonly embedding?: readonly number[] } {
  const vector = vectorOf(vectors, text);
  return vector === undefined ? {} : { embedding: [...vector] };
}

function spaceOf(conversation: Conversation): string {
  return `locomo-${conversation.name}`;
}

async function post(pool: Pool, path: string, body: unknown): Promise<unknown> {
  const response = await pool.request({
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

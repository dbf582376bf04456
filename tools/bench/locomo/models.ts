/** The local models, with their results kept on disk: they take minutes, and a run that is interrupted goes on where it was. */
import { createHash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { openEmbedder, openReranker, type Reranker } from '@engram/embedder';
import type { Conversation } from './dataset.js';
import { recallInProcess, type Recall } from './in-process.js';
import type { Vectors } from './measure.js';

/** Engram with each choice of models, which is written `EMBEDDER[,RERANKER[,HITS]]`. */
export async function withModels(
  choices: readonly string[],
  conversations: readonly Conversation[],
  cacheDirectory: string,
): Promise<{ readonly systems: { name: string; recall: Recall }[]; close(): Promise<unknown> }> {
  const rerankers = new Map<string, Reranker>();
  const systems = [];
  for (const choice of choices) {
    const [, embedder, model, hits] = /^([^,]+)(?:,([^,]+)(?:,(\d+))?)?$/.exec(choice) ?? [];
    if (embedder === undefined) throw new Error(`${choice} is not EMBEDDER[,RERANKER[,HITS]], such as e5,mxbai,30`);
    if (model !== undefined && !rerankers.has(model)) rerankers.set(model, await keptReranker(model, cacheDirectory));
    const options = {
      asked: 'text and vector',
      vectors: await vectorsBy(embedder, conversations, cacheDirectory),
      ...(model !== undefined && { reranker: rerankers.get(model)! }),
      ...(hits !== undefined && { rerankerHits: Number(hits) }),
    } as const;
    systems.push({ name: `Engram with ${choice}`, recall: recallInProcess({}, options) });
  }
  return { systems, close: () => Promise.all([...rerankers.values()].map((reranker) => reranker.close())) };
}

/** The vectors of all turns and questions. */
function vectorsBy(model: string, conversations: readonly Conversation[], cacheDirectory: string): Promise<Vectors> {
  const texts = conversations.flatMap(({ turns, questions }) => [
    ...turns.map(({ content }) => ['text', content] as const),
    ...questions.map(({ text }) => ['question', text] as const),
  ]);
  return keptVectors(model, texts, cacheDirectory);
}

/** The vectors of texts, each in its role. */
export async function keptVectors(
  model: string,
  texts: readonly (readonly [role: 'text' | 'question', text: string])[],
  cacheDirectory: string,
): Promise<Vectors> {
  const embedder = await openEmbedder({ model, cacheDirectory });
  const kept = keptResults(cacheDirectory, model);
  const vectors = new Map<string, Float32Array>();
  try {
    for (const [role, text] of texts)
      vectors.set(text, await kept([role, text], async () => (await embedder.embed([text], role))[0]!));
    return vectors;
  } finally {
    await embedder.close();
  }
}

async function keptReranker(model: string, cacheDirectory: string): Promise<Reranker> {
  const reranker = await openReranker({ model, cacheDirectory });
  const kept = keptResults(cacheDirectory, model);
  return {
    async relevance(question, texts) {
      const all: number[] = [];
      for (const text of texts)
        all.push(
          ...(await kept([question, text], async () => Float32Array.from(await reranker.relevance(question, [text])))),
        );
      return all;
    },
    close: () => reranker.close(),
  };
}

type Kept = (input: readonly string[], compute: () => Promise<Float32Array>) => Promise<Float32Array>;

function keptResults(cacheDirectory: string, model: string): Kept {
  mkdirSync(join(cacheDirectory, 'results'), { recursive: true });
  const file = join(cacheDirectory, 'results', encodeURIComponent(model));
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
  const known = new Map(lines.map((line) => line.split(' ') as [string, string]));
  return async (input, compute) => {
    const key = createHash('sha256').update(JSON.stringify(input)).digest('base64');
    if (!known.has(key)) {
      known.set(key, Buffer.from((await compute()).buffer).toString('base64'));
      appendFileSync(file, `${key} ${known.get(key)}\n`);
    }
    return new Float32Array(Uint8Array.from(Buffer.from(known.get(key)!, 'base64')).buffer);
  };
}

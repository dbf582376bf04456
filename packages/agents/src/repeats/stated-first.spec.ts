import { expect, test } from 'vitest';
import { preferring } from './projects.js';
import type { Hit, Search } from './search.js';

const hit = (id: string, evidence: number, metadata = {}): Hit => ({
  memory: { id, content: id, tags: [], whenMs: 0, storedAtMs: 0, metadata: { engram_project: 'own', ...metadata } },
  score: evidence / (evidence + 1),
  confidence: 0.5,
});
const [note, chat] = [`note.${'0'.repeat(8)}.${'0'.repeat(16)}.`, `turn.${'0'.repeat(16)}.`];

async function ranked(hits: readonly Hit[]): Promise<string[]> {
  const search: Search = async ({ metadata = {} }, limit) => ({
    memories: hits
      .filter(({ memory }) => Object.entries(metadata).every(([key, value]) => memory.metadata![key] === value))
      .sort((a, b) => b.score - a.score)
      .slice(0, limit),
    partial: false,
  });
  const { memories } = await preferring({ name: 'shop', ids: ['own'] }, search)({ text: 'port' }, 25);
  return memories.map(({ memory }) => memory.id);
}

test('a stated fact comes before imports that match somewhat better, but not far better', async () => {
  const hits = [hit(`${chat}a`, 2), hit(`${note}a`, 2), hit('fact', 1), hit(`${chat}b`, 4)];
  expect(await ranked(hits)).toEqual([`${chat}b`, 'fact', `${note}a`, `${chat}a`]);
});

test('facts are found behind many imports', async () => {
  const chats = Array.from({ length: 300 }, (_, at) => hit(chat + at, 2 - at / 1_000));
  const facts = [hit('stored', 1.9), hit('remembered', 1, { engram_remembered: true })];
  expect((await ranked([...chats, ...facts])).slice(0, 2)).toEqual(['stored', 'remembered']);
});

test('a fact of another project gains nothing on the notes of this one', async () => {
  expect(await ranked([hit('foreign', 2, { engram_project: 'other' }), hit(note, 1)])).toEqual([note, 'foreign']);
});

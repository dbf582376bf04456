import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { SpaceIndex, type Cue, type Memory } from '@engram/memory/internal/core';
import { expect, test } from 'vitest';
import { originKeys } from '../origins.js';
import type { Search } from '../repeats/index.js';
import { promptText, sessionText } from './hook-text.js';
import { notesAbout } from './project-notes.js';
import { notesFor } from './prompt-notes.js';
import { someOf } from '../../../../tools/testing/test-tier.js';

const dayMs = 86_400_000;

const noteId = (at: number): string => `note.${'0'.repeat(8)}.${'0'.repeat(16)}.${at}`;

function searchOf(
  drafts: readonly ({ id: string; content: string } & Partial<Pick<Memory, 'tags' | 'metadata'>>)[],
): Search {
  const index = new SpaceIndex();
  const memories = new Map<string, Memory>();
  for (const [at, draft] of drafts.entries()) {
    const id = parseMemoryId(draft.id);
    const times = { whenMs: at * dayMs + 1, storedAtMs: at * dayMs + 1 };
    memories.set(id, { space: parseSpaceId('prompts'), tags: [], confidence: 0.7, ...times, ...draft, id });
    index.add(memories.get(id)!);
  }
  return async (cue, limit) => ({
    partial: false,
    memories: index.recall(cue as Cue, { limit }).hits.map((hit) => ({ ...hit, memory: memories.get(hit.id)! })),
  });
}

async function addedTo(prompt: string, facts: readonly string[], notes: readonly string[] = []): Promise<string[]> {
  const drafts = [...facts, ...notes].map((content, at) => {
    const isFact = at < facts.length;
    return { id: isFact ? `fact-${at}` : noteId(at), content, metadata: { [originKeys.remembered]: isFact } };
  });
  return (await notesFor(searchOf(drafts), prompt, undefined)).map(({ content }) => content);
}

const react = 'React stays at release 18, because the data grid crashes in any later one and its vendor has no patch';
const others = ['Deploys need the VPN', 'Plan B has 4 phases', 'Prices are integers in cents'];

test('the subject of a fact brings it up, also where one word of its reasons does not', async () => {
  expect(await addedTo('upgrade react for the new sidebar', [react, ...others])).toEqual([react]);
  const rest = 'for the new sidebar, whose headings overlap the tooltips and badges on narrow monitors';
  expect(await addedTo(`use react ${rest}`, [react, ...others])).toEqual([react]);
  expect(await addedTo(`write a patch ${rest}`, [react, ...others])).toEqual([]);
});

test('a fact that was remembered many times still comes, once', async () => {
  const facts = [...Array.from({ length: 12 }, () => react), ...others];
  expect(await addedTo('upgrade react for the new sidebar', facts)).toEqual([react]);
});

test.each(['take option B', 'yes, fix 4'])('the choice %j from a list gets nothing', async (prompt) => {
  expect(await addedTo(prompt, others)).toEqual([]);
});

test('an imported note answers a question, but not one line of a pasted plan', async () => {
  const note = 'The scheduler retries webhook deliveries hourly';
  const plan =
    'Rename the billing module, sort the columns of the invoice table by amount, translate every label into French, and write release notes for customers. Archive the legacy reports, compress the thumbnails and rotate the certificates.';
  expect(await addedTo('when does the scheduler retry webhook deliveries?', others, [note])).toEqual([note]);
  expect(await addedTo(`${plan}\nThe scheduler retries webhook deliveries.`, others, [note])).toEqual([]);
});

test('the words that a fact names for its tasks bring it up, and the hooks do not show them', async () => {
  const statement = 'Amounts in JPY have no decimals';
  const content = `${statement}\nMatters for: yen, currency, Japan`;
  expect(await addedTo('add yen as a currency', [statement, ...others])).toEqual([]);
  expect(await addedTo('add yen as a currency', [content, ...others])).toEqual([content]);
  expect(await addedTo('does it matter for the sidebar?', [content, ...others])).toEqual([]);
  const note = { id: 'fact', content, tags: [], whenMs: 1, storedAtMs: 1 };
  expect(promptText([note]).split('\n')[1]).toBe(`- 1970-01-01 fact: "${statement}"`);
  const { text } = sessionText(undefined, { facts: [note], isComplete: true });
  expect(text.split('\n')[1]).toBe(`- 1970-01-01 fact: ${statement}`);
});

test('one word of the reasons of a fact does not bring it up for a short task', async () => {
  expect(await addedTo('write a patch for the new sidebar', [react, ...others])).toEqual([]);
});

test('a word of the routine counts in an order, and not in passing', async () => {
  const fact = 'Commit subjects name the ticket';
  expect(await addedTo('commit this', [fact, ...others])).toEqual([fact]);
  expect(await addedTo('hmm, was the sidebar in that commit?', [fact, ...others])).toEqual([]);
});

test('what is pasted below a task does not hide its subject', async () => {
  const pasted = Array.from({ length: 80 }, (_, line) => `at frame${100 + line}`).join('\n');
  expect(await addedTo(`upgrade react and the grid\n${pasted}`, [react, ...others])).toEqual([react]);
  expect(await addedTo(`look at this\n${pasted} react grid`, [react, ...others])).toEqual([]);
});

test('a fact behind hundreds of later ones is found by its own words', async () => {
  const later = Array.from({ length: 300 }, (_, shelf) => `Shelf ${100 + shelf} is full`);
  expect(await addedTo('upgrade react', [react, ...later])).toEqual([react]);
});

test('a pinned fact comes first, also if hundreds of imported notes match better', async () => {
  const text = 'upgrade react for the sidebar';
  const search = searchOf([
    { id: 'pin', content: react, tags: ['pinned'] },
    ...Array.from({ length: 250 }, (_, at) => ({ id: noteId(at), content: `React sidebar upgrade ${100 + at}` })),
  ]);
  expect((await search({ text }, 200)).memories.map(({ memory }) => memory.id)).not.toContain('pin');
  expect((await notesFor(search, text, undefined))[0]?.id).toBe('pin');
});

test('a session begins without the imported notes and chats that name its project, unless they are pinned', async () => {
  const search = searchOf([
    { id: 'fact', content: 'Deploys of billing need the VPN' },
    { id: noteId(1), content: 'Never restart billing at noon', tags: ['pinned', 'runbook'] },
    { id: noteId(2), content: 'Call the dentist about billing' },
    { id: `turn.${'0'.repeat(16)}.1`, content: 'What does billing mean?' },
  ]);
  const { facts } = await notesAbout(search, { name: 'billing', ids: ['id-billing'] });
  expect(facts.map(({ id }) => id).sort()).toEqual(['fact', noteId(1)]);
});

test('a second fact about a subject does not silence the first', async () => {
  const facts = [
    'Redis runs on six shards.\nMatters for: redis, cache',
    'Redis keys need a prefix.\nMatters for: redis',
  ];
  expect((await addedTo('Upgrade redis', facts)).sort()).toEqual(facts.toSorted());
});

test('a polite ending in Japanese is no subject', async () => {
  const fact = '本番では必ずバックアップを確認してください。';
  expect(await addedTo('色を変更してください', [fact])).toEqual([]);
  expect(await addedTo('本番のバックアップを消して', [fact])).toEqual([fact]);
});

test('the hooks leave out a corrected fact, and show another one with its text', async () => {
  const of = (id: string) => ({ [originKeys.project]: id, [originKeys.remembered]: true });
  const search = searchOf([
    { id: 'first', content: 'Releases go out on Monday', metadata: of('old') },
    { id: 'again', content: 'Releases go out on Monday', metadata: of('new') },
    { id: 'right', content: 'Releases go out on Thursday', metadata: { ...of('new'), 'engram.supersedes': 'again' } },
  ]);
  const project = { name: 'blog', ids: ['new', 'old'] };
  const current = [{ id: 'right' }, { id: 'first' }];
  expect((await notesAbout(search, project)).facts).toMatchObject(current);
  expect(await notesFor(search, 'When do releases go out?', project)).toMatchObject(current);
});

const mill = { name: 'mill', ids: ['id-mill'] };
const factIn = (project: string, id: string, content: string) => ({
  id,
  content,
  metadata: { [originKeys.project]: project, [originKeys.remembered]: true },
});

test.each([
  [20, 'flour ', 21],
  [70, 'flour ', 71],
  [70, '小麦粉', 40],
  ...someOf([1_100, 400]).map((count) => [count, 'flour ', 82]),
])(
  'of %i long facts with "%s" and an old personal one, %i are listed, and the others counted',
  async (count, word, lines) => {
    // As long as the ids that a node makes.
    const idAt = (at: number) => `f${at}`.padStart(26, '0');
    const own = Array.from({ length: count }, (_, at) => factIn('id-mill', idAt(at), `Sack ${at} ${word.repeat(50)}`));
    const search = searchOf([
      factIn('personal', 'mine', 'Answer tersely'),
      ...own,
      factIn('id-kiln', 'other', 'Fire slowly'),
    ]);
    let recalls = 0;
    const { text, shown } = sessionText(mill, await notesAbout((cue, limit) => (recalls++, search(cue, limit)), mill));
    expect([shown.length, shown[0].id, shown[1].id]).toEqual([lines, idAt(count - 1), 'mine']);
    expect(Number(/(\d+) more not shown/.exec(text)?.[1] ?? 0)).toBe(Math.min(count, 1_000) + 1 - lines);
    expect([text.includes('At least'), text.includes('…')]).toEqual([count > 1_000, count > 20]);
    expect(Buffer.byteLength(text)).toBeLessThan(10_000);
    expect(recalls).toBeLessThan(20);
  },
);

test('a listed fact is not repeated, and does not take the place of one that was not listed', async () => {
  const texts = ['Redis shards restart nightly', 'Redis shards hold the carts of the web shop'];
  const search = searchOf(texts.map((text, at) => factIn('id-mill', `f${at}`, text)));
  expect(await notesFor(search, 'restart the redis shards', mill, (text) => text === texts[0])).toMatchObject([
    { id: 'f1' },
  ]);
});

test.each([
  ['id-mill', mill, 1],
  ['id-kiln', mill, 0],
  [undefined, mill, 0],
  ['id-mill', undefined, 0],
])('a chat of %s is replayed in %j %i times', async (id, project, times) => {
  const prompt = 'why does the gradle daemon crash with metaspace exhaustion';
  const chat = { id: `turn.${'0'.repeat(16)}.1`, content: `User: ${prompt}\n\nAssistant: I wiped its cache.` };
  const search = searchOf([{ ...chat, ...(id && { metadata: { [originKeys.project]: id } }) }]);
  expect(await notesFor(search, prompt, project)).toHaveLength(times);
});

test('a session outside any project begins with the personal facts only', async () => {
  const search = searchOf([factIn('personal', 'mine', 'Answer tersely'), factIn('id-mill', 'other', 'Sift twice')]);
  expect((await notesAbout(search, undefined)).facts).toMatchObject([{ id: 'mine' }]);
});

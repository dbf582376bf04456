/** A forgotten fact does not live on in a captured conversation. */
import { join } from 'node:path';
import { EngramClient } from '@engram/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let spaces = 0;
beforeAll(async () => {
  lab = await startNotesLab();
  lab.repository('bakery');
});
afterAll(() => lab.close());

const fact = 'The landlord charges 12 500 a quarter';
const user = (content: unknown) => ({ type: 'user', message: { content } });
const agent = (content: unknown) => ({ type: 'assistant', message: { content } });
const tool = (name: string, input: object, result: object) => [
  agent([{ type: 'tool_use', id: name, name: `mcp__engram__${name}`, input }]),
  user([{ type: 'tool_result', tool_use_id: name, content: JSON.stringify(result) }]),
];
const [question, answer] = [user('How much is the rent?'), agent('Your landlord charges 12,500.')];
const unrelated = 'User: Write to the landlord about the oven';

async function newChat() {
  const space = `chat-${spaces++}`;
  const engram = (...argv: string[]) =>
    lab.engram([...argv, '--space', space], { env: { CLAUDE_PROJECT_DIR: join(lab.home, 'bakery') } });
  const texts = async () =>
    (await lab.list(space)).filter(({ id }) => id.startsWith('turn.')).map(({ content }) => content);
  const capture = async (records: readonly object[]) => {
    const lines = [...records, user(unrelated.slice(6))].map((record, at) =>
      JSON.stringify({ parentUuid: null, uuid: `u${at}`, cwd: join(lab.home, 'bakery'), ...record }),
    );
    lab.write('chat.jsonl', `${lines.join('\r\n')}\r\n`);
    expect(await engram('import', join(lab.home, 'chat.jsonl'))).toMatchObject({ code: 0 });
    return texts();
  };
  return { space, engram, texts, capture, tools: await lab.agent(space, 'bakery') };
}

const transcripts: Record<string, (id: string, list: string) => object[]> = {
  'dictated in other words': (id) => [
    user('Merk dir die Miete: 12,5k'),
    ...tool('remember', { content: fact }, { id }),
  ],
  'said, and remembered later': (id) => [
    user(fact),
    agent('I see.'),
    user('Note it'),
    ...tool('remember', { content: fact }, { id }),
  ],
  recalled: (id) => [question, ...tool('recall', {}, { memories: [{ id, content: fact }] }), answer],
  'read from the list': (_, list) => [{ type: 'attachment', attachment: { content: [list] } }, question, answer],
};

describe.each(Object.keys(transcripts))('an exchange in which a fact is %s', (kind) => {
  test.each([
    ['before', 'id'],
    ['after', 'id'],
    ['after', 'filter'],
    ['after', 'tool'],
  ])('is gone for good if that is forgotten %s the capture, by %s', async (time, door) => {
    const { engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact, { tags: ['rent'] });
    const records = transcripts[kind](id, (await engram('remind')).out);
    if (time === 'after') expect((await capture(records)).join()).toMatch(/12.5/);
    if (door === 'tool') await tools.call('forget', { id });
    else
      expect(await engram('forget', ...(door === 'id' ? [id] : ['--tag', 'rent', '--yes']))).toMatchObject({ code: 0 });
    expect(await texts()).toEqual(time === 'after' ? [unrelated] : []);
    expect(await capture(records)).toEqual([unrelated]);
  });
});

test.each(['the tool', 'a further import'])('%s reaches an exchange that is older than the fact', async (way) => {
  const { engram, capture, tools } = await newChat();
  await capture([question, answer]);
  const { id } = await tools.remember(fact);
  if (way === 'the tool') expect(await tools.call('forget', { id })).toMatchObject({ copies: 1 });
  else await capture([question, answer]).then(() => engram('forget', id));
  expect(await capture([question, answer])).toEqual([unrelated]);
});

test.each([
  ['Better forget that', false],
  ['Forget the oven for now', true],
  ['Forget that oven', true],
  ["Don't forget that", true],
])('without the results of tools, a dictation followed by "%s" is kept: %s', async (said, isKept) => {
  const { capture, tools } = await newChat();
  await tools.call('forget', { id: (await tools.remember(fact)).id });
  expect((await capture([user(`Remember: ${fact}`), agent('Yes.'), user(said)])).join().includes(fact)).toBe(isKept);
});

test.each(['recalled', 'read from the list'])(
  'an exchange in which a fact is %s outlasts its move, and goes with it',
  async (kind) => {
    const { space, engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact, { tags: ['rent'] });
    const records = transcripts[kind](id, (await engram('remind')).out);
    const before = await capture(records);
    lab.repository('cafe');
    const env = { CLAUDE_PROJECT_DIR: join(lab.home, 'cafe') };
    expect(await lab.engram(['projects', 'split', 'bakery', '--space', space, '--take', id], { env })).toMatchObject({
      code: 0,
    });
    expect([await texts(), await capture(records)]).toEqual([before, before]);
    await engram('forget', '--tag', 'rent', '--yes');
    expect([await texts(), await capture(records)]).toEqual([[unrelated], [unrelated]]);
  },
);

test.each(['key', 'id', 'key before the capture'])(
  'the exchange of a keyed fact outlasts a put, but no forget by %s',
  async (door) => {
    const { space, texts, capture } = await newChat();
    const client = new EngramClient({ url: lab.url, space });
    const first = await client.put('rent', fact);
    const records = transcripts['recalled'](first.id, '');
    const { id } = await client.put('rent', 'The rent has risen');
    if (door !== 'key before the capture') {
      await capture(records);
      await client.forget(first.id);
      expect(await texts()).toHaveLength(2);
    }
    await (door === 'id' ? client.forget(id) : client.forgetByKey('rent'));
    expect((await texts()).join()).not.toContain('12,500');
    expect(await capture(records)).toEqual([unrelated]);
  },
);

test('a repeated forget reaches an exchange that has arrived after the first', async () => {
  const { space, texts } = await newChat();
  const client = new EngramClient({ url: lab.url, space });
  const { id } = await client.remember(fact);
  await client.forget(id);
  await client.remember(fact, { id: 'turn.late', metadata: { engram_facts: [id] } });
  await client.forget(id);
  expect(await texts()).toEqual([]);
});

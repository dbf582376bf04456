/** The exchange whose tool call stored a fact is forgotten with it. Those that mention it stay, and are named. */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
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
  const capture = async (records: readonly object[], ...options: string[]) => {
    const lines = [...records, user(unrelated.slice(6))].map((record, at) =>
      JSON.stringify({ parentUuid: null, uuid: `u${at}`, cwd: join(lab.home, 'bakery'), ...record }),
    );
    lab.write('chat.jsonl', `${lines.join('\r\n')}\r\n`);
    expect(await engram('import', join(lab.home, 'chat.jsonl'), ...options)).toMatchObject({ code: 0 });
    return texts();
  };
  return { space, engram, texts, capture, tools: await lab.agent(space, 'bakery') };
}

const transcripts: Record<string, (id: string) => object[]> = {
  'dictated in other words': (id) => [
    user('Merk dir die Miete: 12,5k'),
    ...tool('remember', { content: fact }, { id }),
  ],
};

describe.each(Object.keys(transcripts))('an exchange in which a fact is %s', (kind) => {
  test.each(
    someOf([
      ['before', 'id'],
      ['after', 'id'],
      ['after', 'filter'],
      ['after', 'tool'],
    ]),
  )('is gone for good if that is forgotten %s the capture, by %s', async (time, door) => {
    const { engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact, { tags: ['rent'] });
    const records = transcripts[kind](id);
    if (time === 'after') expect((await capture(records)).join()).toMatch(/12.5/);
    if (door === 'tool') await tools.call('forget', { id });
    else
      expect(await engram('forget', ...(door === 'id' ? [id] : ['--tag', 'rent', '--yes']))).toMatchObject({ code: 0 });
    expect(await texts()).toEqual(time === 'after' ? [unrelated] : []);
    expect(await capture(records, '--restore')).toEqual([unrelated]);
  });
});

test.each(someOf(['id', 'filter', 'tool', 'import']))(
  'a forget by %s names an exchange that recalled the fact, and leaves it',
  async (door) => {
    const { space, engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact, { tags: ['rent'] });
    const records = [question, ...tool('recall', {}, { memories: [{ id, content: fact }] }), answer];
    await capture(records, ...(door === 'import' ? ['--dry-run'] : []));
    let said =
      door === 'tool'
        ? (await tools.call('forget', { id })).warning!
        : (await engram('forget', ...(door === 'filter' ? ['--tag', 'rent', '--yes'] : [id]))).err;
    if (door === 'import') said = (await engram('import', join(lab.home, 'chat.jsonl'))).err;
    expect(await capture(records)).toHaveLength(2);
    const [exchange] = await lab.list(space);
    expect(said).toContain(exchange.id);
    if (door === 'tool') return;
    const command = /engram (forget [^`\n]+)/.exec(said)![1];
    expect(command).not.toContain(exchange.id);
    await lab.engram(command.replace(/ID$/, exchange.id).split(' '));
    expect(await texts()).toEqual([unrelated]);
  },
);

test.each(someOf([`Remember that ${fact.toLowerCase()}.`, fact]))(
  'an exchange that says "%s" and calls no tool outlasts the fact, and is named',
  async (said) => {
    const { space, engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact);
    await capture([user(said), agent('Yes.'), user('Note it'), ...tool('remember', { content: fact }, { id })]);
    const { err } = await engram('forget', id);
    expect(await texts()).toEqual([`User: ${said}\n\nAssistant: Yes.`, unrelated]);
    expect(err).toContain((await lab.list(space))[0].id);
  },
);

describe('an exchange that calls forget', () => {
  const [request, reply] = [user('Forget the rent'), agent(`I have deleted: ${fact}`)];
  const forgetting = (input: object) => [request, ...tool('forget', input, { forgotten: true }), reply];

  test.each(someOf([{ id: 'rent' }, { id: 'other', also: ['rent'] }, { id: 'note.0a1b2c3d.0a1b2c3d0a1b2c3d.0a1b' }]))(
    'with %j is left out and reported, also on a node that never had the memory',
    async (input) => {
      const { engram, capture } = await newChat();
      expect(await capture(forgetting(input))).toEqual([unrelated]);
      expect((await engram('import', join(lab.home, 'chat.jsonl'))).err).toContain('an exchange is left out');
    },
  );

  test('takes along those that stored the fact, tried it or quoted it from a recall, and no other', async () => {
    const { capture } = await newChat();
    const recalled = tool('recall', {}, { memories: [{ id: 'rent', content: fact }] });
    const texts = await capture([
      ...transcripts['dictated in other words']('rent'),
      ...[user('Who fixes the roof?'), ...recalled, agent('Nothing says so.')],
      ...[question, ...recalled, answer],
      ...[request, ...tool('forget', { id: 'rent', dry_run: true }, { forgotten: false }), agent('The 12,5k?')],
      ...forgetting({ id: 'rent' }),
    ]);
    expect(texts).toEqual(['User: Who fixes the roof?\n\nAssistant: Nothing says so.', unrelated]);
  });

  test('and deletes nothing stays until the fact is forgotten', async () => {
    const { engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact);
    const input = { id, dry_run: true };
    const records = [request, ...tool('forget', input, await tools.call('forget', input)), answer];
    expect(await capture(records)).toHaveLength(2);
    await engram('forget', id);
    expect(await texts()).toEqual([unrelated]);
    expect(await capture(records)).toEqual([unrelated]);
  });
});

test('an import removes a link that release 0.6.0 has made by the words of a request', async () => {
  const first = await newChat();
  const records = [user(`Remember: ${fact}`), agent('Yes.')];
  const all = await first.capture(records);
  const [{ id, content, metadata }] = await lab.list(first.space);
  const { space, engram, texts, capture, tools } = await newChat();
  const dictated = await tools.remember(fact);
  await lab.client(space).remember(content, { id, metadata: { ...metadata, engram_stated: [dictated.id] } });
  await capture(records);
  await engram('forget', dictated.id);
  expect(await texts()).toEqual(all);
});

describe('an exchange whose fact has expired', () => {
  /** An expiry leaves the same tombstone as the forget of a fact without exchanges. */
  async function expired(space: string): Promise<string> {
    const { id } = await lab.client(space).remember(fact);
    await lab.client(space).forget(id);
    return id;
  }
  const storing = (result: object) => [question, ...tool('remember', { content: fact }, result), answer];

  test('is imported, and stays when it is imported again', async () => {
    const { space, capture } = await newChat();
    const records = storing({ id: await expired(space), expires: '2020-01-01T00:00:00.000Z' });
    const all = await capture(records);
    expect(all).toHaveLength(2);
    expect(await capture(records)).toEqual(all);
  });

  test('by the time to live of its space is imported', async () => {
    const { space, capture } = await newChat();
    const records = storing({ id: await expired(space), stored_at: '2020-01-01T00:00:00.000Z' });
    await lab.engram(['spaces', 'set', space, '--ttl', '90d']);
    expect(await capture(records)).toHaveLength(2);
  });

  test('stays out if the fact was forgotten before that time', async () => {
    const { space, capture } = await newChat();
    const id = await expired(space);
    expect(await capture(storing({ id, expires: '2999-01-01T00:00:00.000Z' }))).toEqual([unrelated]);
    expect(await capture(storing({ id, expires: '2020-01-01T00:00:00.000Z' }))).toEqual([unrelated]);
  });

  test('stays even if its transcript shows no time of expiry', async () => {
    const { space, capture } = await newChat();
    const [exchange] = await capture([question, answer]);
    expect(await capture(storing({ id: await expired(space) }))).toContain(exchange);
  });
});

test('an import follows a fact that the page has unpinned @slow', async () => {
  const { engram, texts, capture, tools } = await newChat();
  const { id } = await tools.remember(fact, { tags: ['pinned'] });
  await engram('store', fact, '--id', `unpinned-${id}`);
  await engram('forget', id);
  const records = transcripts['dictated in other words'](id);
  expect(await capture(records)).toHaveLength(2);
  await engram('forget', `unpinned-${id}`);
  expect([await texts(), await capture(records)]).toEqual([[unrelated], [unrelated]]);
});

test.each(['id', 'tool'])(
  'a forget by %s names an exchange of 0.5.0 that stored the fact in other words',
  async (door) => {
    const { space, engram, texts, tools } = await newChat();
    const [{ id }, exchange] = [await tools.remember(fact), 'turn.0123456789abcdef.000000.01234567-0000'];
    await lab.client(space).remember('User: Miete 12,5k', {
      id: exchange,
      metadata: { engram_facts: [id] },
    });
    const said = door === 'id' ? (await engram('forget', id)).err : (await tools.call('forget', { id })).warning;
    expect(said).toContain(exchange);
    expect(await texts()).toEqual(['User: Miete 12,5k']);
  },
);

test('a link of release 0.5.0 removes nothing, and --restore brings back what that release has removed @slow', async () => {
  const [first, { space, engram, texts, capture, tools }] = [await newChat(), await newChat()];
  const all = await first.capture([question, answer]);
  const [{ id, content, metadata }] = await lab.list(first.space);
  const similar = await tools.remember(fact);
  await lab.client(space).remember(content, {
    id,
    metadata: { ...metadata, engram_facts: [similar.id] },
  });
  await engram('forget', similar.id);
  expect([await texts(), await capture([question, answer])]).toEqual([[content], all]);
  await engram('forget', id);
  expect(await capture([question, answer], '--restore', '--dry-run')).toEqual([unrelated]);
  expect(await capture([question, answer])).toEqual([unrelated]);
  for (const options of [['--restore'], ['--restore'], []])
    expect(await capture([question, answer], ...options)).toEqual(all);
});

test.each([
  ['Better forget that', true],
  ...someOf([
    ['Forget the oven for now', false],
    ['Forget that oven', false],
    ["Don't forget that", false],
  ]),
])('without the results of tools, a dictation followed by "%s" is stored, and named: %s', async (said, isNamed) => {
  const { engram, capture } = await newChat();
  const records = [user(`Remember: ${fact}`), agent('Yes.'), user(said)];
  await capture(records, '--dry-run');
  const { err } = await engram('import', join(lab.home, 'chat.jsonl'));
  expect(err.includes('engram forget')).toBe(isNamed);
  expect((await capture(records)).join()).toContain(fact);
});

test.each(Object.keys(transcripts))(
  'an exchange in which a fact is %s outlasts its move, and goes with it',
  async (kind) => {
    const { space, engram, texts, capture, tools } = await newChat();
    const { id } = await tools.remember(fact, { tags: ['rent'] });
    const records = transcripts[kind](id);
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
  'the exchange of a keyed fact outlasts a put, but no forget by %s @slow',
  async (door) => {
    const { space, texts, capture } = await newChat();
    const client = lab.client(space);
    const first = await client.put('rent', fact);
    const records = transcripts['dictated in other words'](first.id);
    const { id } = await client.put('rent', 'The rent has risen');
    if (door !== 'key before the capture') {
      await capture(records);
      await client.forget(first.id);
      expect(await texts()).toHaveLength(2);
    }
    await (door === 'id' ? client.forget(id) : client.forgetByKey('rent'));
    expect((await texts()).join()).not.toContain('12,5');
    expect(await capture(records)).toEqual([unrelated]);
  },
);

test('a repeated forget reaches an exchange that has arrived after the first', async () => {
  const { space, texts } = await newChat();
  const client = lab.client(space);
  const { id } = await client.remember(fact);
  await client.forget(id);
  await client.remember(fact, { id: 'turn.late', metadata: { engram_stated: [id] } });
  await client.forget(id);
  expect(await texts()).toEqual([]);
});

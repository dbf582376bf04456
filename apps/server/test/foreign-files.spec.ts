/** The files of other products are data: only Engram's exact names of fields have effects. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let spaces = 0;
beforeAll(async () => {
  lab = await startNotesLab();
  lab.repository('shop', 'git@git.example:acme/shop');
});
afterAll(() => lab.close());

function newSpace() {
  const space = `foreign-${spaces++}`;
  const engram = (argv: string[], stdin = '') =>
    lab.engram([...argv, '--space', space], { stdin, env: { CLAUDE_PROJECT_DIR: `${lab.home}/shop` } });
  return {
    space,
    engram,
    client: lab.client(space),
    importing: async (text: string, ...flags: string[]) =>
      JSON.parse((await engram(['import', '-', '--json', ...flags], text)).out),
    session: async () => (await engram(['remind'])).out,
    stored: () => lab.list(space),
  };
}

const expiry = 'engram.expires_at';

test.each(someOf(['Expiration Date', 'Expiry', 'expires', 'Expires At']))(
  'a column %s deletes no row',
  async (name) => {
    const { importing, stored } = newSpace();
    const { notes } = await importing(`note,${name}\nshop.example,2001-01-01\n`);
    expect(notes).toEqual([expect.stringContaining('only one named expires_at')]);
    const [row] = await stored();
    expect(row.content).toBe(`shop.example (${name}: 2001-01-01)`);
    expect(row.metadata).not.toHaveProperty([expiry]);
  },
);

test.each([
  'note,Updated Price\nPrice change,5\nPrice change,6\n',
  'note,Modified By\nApproved,ann\nApproved,bo\n',
  '{"text":"Pump is running","updated_at":"2024-01-01"}\n{"text":"Pump is running","updated_at":"2024-01-02"}\n',
])('rows that differ only in a column of their last change are all stored, once: %j', async (file) => {
  const { importing } = newSpace();
  expect(await importing(file)).toMatchObject({ stored: 2 });
  expect(await importing(file)).toMatchObject({ stored: 0, already_stored: 2 });
});

test.each([{}, { id: 7 }, { id: 7, owner: 'ops' }, { id: 7, user_id: 'bo', created_at: '2000-01-01', model: 'T14' }])(
  'a record that only looks like one of mem0 does not expire: %j',
  async (fields) => {
    const { importing, stored } = newSpace();
    const { notes } = await importing(JSON.stringify({ ...fields, memory: '16 GB', expiration_date: '2001-01-01' }));
    expect(notes).toContainEqual(expect.stringContaining('with --from mem0'));
    expect((await stored())[0].metadata).not.toHaveProperty([expiry]);
  },
);

test.each(['2001-01-01', '2999-01-01'])(
  'a memory of mem0 that is stored without its expiry of %s stays',
  async (date) => {
    const { importing, stored } = newSpace();
    const memory = { id: 'm', memory: 'Is on a trial plan', user_id: 'bo' };
    await importing(JSON.stringify(memory));
    expect(await importing(JSON.stringify({ ...memory, expiration_date: date }))).toMatchObject({
      stored: 0,
      failed: 0,
    });
    expect((await stored())[0].metadata).not.toHaveProperty([expiry]);
  },
);

test.each(['--keep-secrets', '--no-ignore', '--overwrite'])('%s gets a note where it has no effect', async (flag) => {
  expect(await newSpace().importing('note,n\na,1\n', flag)).toMatchObject({
    stored: 1,
    notes: [expect.stringContaining(`${flag} has no effect`)],
  });
});

test('a flag that has an effect gets no such note', async () => {
  const { engram } = newSpace();
  lab.write('flags/notes.md', '- Ask Noor first\n');
  const chat = JSON.stringify({ type: 'user', message: { content: 'Hello' } });
  const results = [
    await engram(['import', `${lab.home}/flags`, '--no-ignore']),
    await engram(['import', '-', '--overwrite'], '{"content":"a","key":"b"}'),
    await engram(['import', '-', '--keep-secrets'], chat),
  ];
  expect(results.map(({ out }) => out)).toEqual(Array(3).fill(expect.stringContaining('1 stored')));
  expect(results.map(({ err }) => err).join()).not.toContain('no effect');
});

test('columns such as ID, Memory Space and Metadata are ordinary ones', async () => {
  const { importing, stored } = newSpace();
  const { notes } = await importing(
    `ID,note,Memory Space,Metadata\nAB-1,a,attic,"{""${expiry}"":""2999-01-01T00:00:00Z""}"\n`,
  );
  expect(notes).toEqual(['id', 'memory_space', 'metadata'].map((name) => expect.stringContaining(`named ${name} `)));
  const [row] = await stored();
  expect(row).toMatchObject({ id: expect.stringMatching(/^row-/), metadata: { ID: 'AB-1', 'Memory Space': 'attic' } });
  expect(row.metadata).not.toHaveProperty([expiry]);
});

test.each([
  ['a table', (label: string) => `note,Category\nRepay the loan,${label}\n`],
  ['JSON', (label: string) => JSON.stringify({ text: 'Repay the loan', labels: [label] })],
  ['dated JSON', (label: string) => JSON.stringify({ content: 'Repay the loan', categories: [label] })],
  ['mem0', (label: string) => JSON.stringify({ memory: 'Repay the loan', user_id: label })],
  ['a graph', (label: string) => JSON.stringify({ name: 'Loan', entityType: label, observations: ['Repay'] })],
  ['front matter', (label: string) => `---\ncategories: [${label}]\n---\n- Repay the loan\n`],
])('a label of %s opens no session', async (_form, write) => {
  const { importing, session } = newSpace();
  for (const label of ['personal', 'pinned', 'shop']) expect((await importing(write(label))).failed).toBe(0);
  expect(await session()).toBe('');
});

test.each([
  ['a table', (tag: string) => `note,tags\nRepay the loan,${tag}\n`],
  ['JSON', (tag: string) => JSON.stringify({ content: 'Repay the loan', tags: [tag] })],
  ['a key', (tag: string) => JSON.stringify({ key: tag, content: 'Repay the loan', tags: [tag] })],
  ['mem0', (tag: string) => JSON.stringify({ id: tag, memory: 'Repay the loan', tags: [tag] })],
  ['front matter', (tag: string) => `---\ntags: [${tag}]\n---\n- Repay the ${tag} loan\n`],
])('nor does a tag of %s, however often it is imported', async (_form, write) => {
  const { engram, session, space } = newSpace();
  for (const tag of ['personal', 'pinned']) {
    lab.write(`${space}/${tag}`, write(tag));
    const importing = async () => (await engram(['import', `${lab.home}/${space}/${tag}`])).out;
    expect([await importing(), await importing()]).toEqual([
      expect.stringContaining(': 1 stored'),
      expect.stringContaining(': 0 stored, 1 stored before, 0 failed'),
    ]);
  }
  expect(await session()).toBe('');
});

test('a tag of an export does', async () => {
  const [source, target] = [newSpace(), newSpace()];
  await source.engram(['store', 'Answer in Welsh', '--tag', 'personal']);
  await target.importing((await source.engram(['export'])).out);
  expect(await target.session()).toContain('Welsh');
});

test('a record that has lost such a tag does not change the ids of later ones', async () => {
  const { importing, client, stored } = newSpace();
  const other = JSON.stringify({ tags: ['a'], content: 'Buy flour' });
  await importing(other);
  await client.forget((await stored())[0].id);
  await importing(JSON.stringify({ content: 'Repay the loan', tags: ['personal'] }));
  expect(await importing(other)).toMatchObject({ stored: 0 });
});

test.each([
  ['id,note,tags\nloan,Repay,pinned\n', 'Repay', { tags: ['pinned'] }],
  ['{"id":"loan","title":"Repay","steps":[{"text":"Call"}]}', 'Repay', { metadata: { steps: [{ text: 'Call' }] } }],
])('%j is known as release 0.8.0 has stored it', async (text, content, fields) => {
  const { importing, client } = newSpace();
  await client.remember(content, { id: 'loan', ...fields });
  expect(await importing(text)).toMatchObject({ stored: 0, already_stored: 1, failed: 0 });
});

describe('the users of an export of mem0', () => {
  const exported = (...users: string[]) =>
    JSON.stringify({ results: users.map((user) => ({ memory: `Is ${user}`, user_id: user })) });
  const texts = async (space: string) => (await lab.list(space)).map(({ content }) => content);

  test('each get a space', async () => {
    const importing = () => lab.engram(['import', '-'], { stdin: exported('ann', 'Ann', 'bo') });
    expect((await importing()).err).toMatch(/several users.*\(mem0-ann and 2 more\)/);
    expect((await importing()).out).toContain('0 stored, 3 stored before');
    expect([await texts('mem0-ann'), await texts('mem0-bo'), await texts('default')]).toEqual([
      ['Is ann'],
      ['Is bo'],
      [],
    ]);
  });

  test('share one that is named, and a single one needs none', async () => {
    const { importing, stored } = newSpace();
    expect((await importing(exported('ann', 'bo'))).notes).toEqual([expect.stringContaining('share the space')]);
    expect(await stored()).toHaveLength(2);
    await lab.engram(['import', '-'], { stdin: exported('kai') });
    expect(await texts('default')).toEqual(['Is kai']);
  });
});

test('an import names the old text of an edited row, until that is forgotten', async () => {
  const { engram, space, stored, client } = newSpace();
  const notesOn = async (name: string, ...rows: string[]) => {
    lab.write(`${space}/${name}`, `note,port\n${rows.join('\n')}`);
    return (await engram(['import', `${lab.home}/${space}/${name}`])).err;
  };
  await notesOn('hosts.csv', 'db,5433');
  const [{ id }] = await stored();
  expect(await notesOn('other.csv', 'mail,25')).toBe('');
  expect(await notesOn('hosts.csv', 'db,5433', 'web,80')).toBe('');
  expect(await notesOn('hosts.csv', 'db,6544', 'web,80')).toMatch(new RegExp(`1 record .*engram forget.*\\(${id}\\)`));
  expect(await stored()).toHaveLength(4);
  await client.forget(id);
  expect(await notesOn('hosts.csv', 'db,6544', 'web,80')).toBe('');
});

test.each([
  ['note,tags\n', 'csv', 'no row of data'],
  ['# Ideas\n', 'markdown', 'no paragraph'],
  ['{"results":[]}', 'mem0', 'no memory'],
  ['{"type":"response_item","payload":{"role":"user","content":"Hi"}}\n', 'transcript', 'a session of Codex'],
  ['{"type":"summary"}\n', 'transcript', 'no exchange'],
])('%j fails, because it has nothing to store, but a blank file does not', async (text, form, why) => {
  const { engram } = newSpace();
  const argv = ['import', '-', '--from', form];
  expect(await engram(argv, text)).toMatchObject({ code: 1, err: expect.stringContaining(why) });
  expect(await engram(argv, '\n')).toMatchObject({ code: 0 });
});

test('a folder of other files gets no advice to force a sync', async () => {
  lab.write('takeout/list.json', '{"title":"Packing"}');
  const { code, err } = await newSpace().engram(['import', `${lab.home}/takeout`]);
  expect([code, err.includes('--force')]).toEqual([2, false]);
  expect(err).toContain('list.json');
});

test.each([
  ['note,expires_at\na,2999-01-01\n', 'is deleted at that time'],
  ['note,expires_at\na,2001-01-01\n', 'has passed is not stored'],
  ['note,tags\na,pinned\n', 'pinned is kept as a label'],
  ['note,tags\na,personal\n', 'personal is kept as a label'],
  ['note,tags\na,shop\n', 'the name of a project'],
  ['note,id\na,b\n', 'sets the id'],
  ['note,engram.supersedes\na,b\n', 'hides the memory'],
  ['note,engram_project\na,b\n', 'assigns a memory to a project'],
  ['{"content":"a","key":"b"}', 'has a key'],
])('the import of %j announces its effect', async (text, effect) => {
  expect((await newSpace().importing(text)).notes).toContainEqual(expect.stringContaining(effect));
});

test('times that cannot be read get one warning', async () => {
  expect(await newSpace().importing('note,Created\na,01/02/2024\nb,soon\nc,45000\n')).toMatchObject({
    stored: 3,
    notes: [expect.stringMatching(/Created is not clear.*line 2: "01\/02\/2024" and 2 more/)],
  });
});

test('one cause gets one message, and a list of its lines', async () => {
  const { err } = await newSpace().engram(['import', '-'], '{"quote":"a"}\n'.repeat(3));
  expect(err).toMatch(/^line 1: .*--text-columns.*\n2 more failed like line 1: line 2; line 3\n$/);
});

test('a row stays one memory when a longer file shows the order of its day and month', async () => {
  const { importing } = newSpace();
  await importing('note,date\na,01/02/2024\n');
  expect(await importing('note,date\na,01/02/2024\nb,13/02/2024\n')).toMatchObject({ stored: 1, already_stored: 1 });
});

describe('a row that release 0.6.0 has stored', () => {
  // The memories are as `engram import --dry-run` of c714e0d3 printed them.
  const ticket = {
    table: 'Summary,ID,Description\nLogin fails,AB-1,In Safari\n',
    id: 'AB-1',
    content: 'In Safari (Summary: Login fails)',
    metadata: { Summary: 'Login fails' },
  };
  const domain = {
    table: 'note,Expiry\nshop.example,2999-01-01\n',
    id: 'row-ed63412f95e90c943064f958f83f8a55',
    content: 'shop.example',
    metadata: { [expiry]: '2999-01-01T00:00:00.000Z' },
  };
  const named = { ...domain, table: 'id,note,Expiry\nshop,shop.example,2999-01-01\n', id: 'shop' };

  async function withReleased({ table, id, content, metadata }: typeof domain | typeof ticket) {
    const lab = newSpace();
    await lab.client.remember(content, { id, metadata });
    return { ...lab, again: (...flags: string[]) => lab.importing(table, ...flags) };
  }

  test('is not stored twice', async () => {
    const { again } = await withReleased(ticket);
    expect(await again()).toMatchObject({ stored: 0, already_stored: 1 });
  });

  test.each([ticket, domain])('stays away once it is forgotten ($id)', async (row) => {
    const { again, client, stored } = await withReleased(row);
    await client.forget(row.id);
    await again();
    expect(await stored()).toEqual([]);
  });

  test.each([domain, named])('is replaced, once, if a column has set it to expire ($id)', async (row) => {
    const { again, stored } = await withReleased(row);
    expect(await again('--dry-run')).toMatchObject({ to_store: 1, to_replace: 1 });
    expect(await again()).toMatchObject({ stored: 1, replaced: 1 });
    expect(await again()).toMatchObject({ stored: 0, already_stored: 1, failed: 0 });
    expect(await stored()).toMatchObject([{ content: 'shop.example (Expiry: 2999-01-01)' }]);
  });

  test('returns if that column has deleted it', async () => {
    const { again, client } = await withReleased({ ...named, table: named.table.replace('2999', '2001') });
    await client.forget(named.id);
    expect(await again()).toMatchObject({ stored: 1, failed: 0 });
  });
});

test.each([{ id: 'house' }, {}])('a board that was stored with its cards is not stored twice: %j', async (own) => {
  const { importing, client, stored } = newSpace();
  const metadata = { desc: 'Repairs', cards: [{ name: 'Wall', desc: 'Blue' }] };
  const id = own.id ?? 'row-76e150f4d342e38466f0233a58cc45cd';
  await client.remember('House (desc: Repairs)', { id, metadata });
  const board = JSON.stringify({ ...own, name: 'House', ...metadata });
  expect(await importing(board, '--text-columns', 'name,desc')).toMatchObject({
    stored: 1,
    already_stored: 1,
    failed: 0,
  });
  expect(await stored()).toHaveLength(2);
});

describe('text in a nested field', () => {
  const turns = [{ by: 'bo', says: 'The glaze crawls where it is too thick' }];

  test.each([{ title: 'Pottery' }, { content: 'Pottery' }, { content: 'Pottery', created_at: '2026-01-01' }])(
    'gets one note that names the field: %j',
    async (own) => {
      const { notes } = await newSpace().importing(JSON.stringify([1, 2].map((n) => ({ ...own, n, turns }))));
      expect(notes.filter((note: string) => note.includes('nested'))).toEqual([
        expect.stringMatching(/does not search.*record 1: turns and 1 more/),
      ]);
    },
  );

  test('is searchable once the field is named', async () => {
    const { importing, stored } = newSpace();
    const result = await importing(JSON.stringify({ title: 'Pottery', turns }), '--text-columns', 'title,turns');
    expect(result).not.toHaveProperty('notes');
    expect((await stored())[0].content).toContain('glaze');
  });

  test('gets no note if it is short, or has only ids and links', async () => {
    const user = { name: 'Bo Li', url: 'https://git.example/users/bo/followers' };
    expect(await newSpace().importing(JSON.stringify({ title: 'Login fails', user }))).not.toHaveProperty('notes');
  });
});

test('an abbreviation of several zones gets a note with the zone that was assumed', async () => {
  const rows = ['PST', 'PST', 'CDT', 'CET', '+0800 PST'].map((zone, at) => `${at}a,2025-01-05 09:00 ${zone}\n`);
  expect((await newSpace().importing(`note,date\n${rows.join('')}`)).notes).toEqual([
    expect.stringMatching(/PST was read as Pacific.*UTC-8.*line 2 and 1 more/),
    expect.stringMatching(/CDT was read as Central.*UTC-5.*line 4\)/),
  ]);
});

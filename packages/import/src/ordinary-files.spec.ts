/** Files as other programs save them are read as a person sees them, or refused with the cause. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import type { Entry } from './entries.js';
import { noteKeyOf, rowIdOf } from './ids.js';
import { openInput } from './input.js';

const directory = mkdtempSync(join(tmpdir(), 'engram-ordinary-'));
afterAll(() => rmSync(directory, { recursive: true }));

async function read(name: string, text: string | Buffer, textColumns?: string) {
  const path = join(directory, name);
  writeFileSync(path, text);
  const input = await openInput({ env: {} } as never, path, textColumns === undefined ? {} : { textColumns });
  const entries: Entry[] = [];
  for (const source of [input.entries, ...input.trees.flatMap(({ files }) => files.map((file) => file.read()))])
    entries.push(...(await Array.fromAsync(source)));
  const memories = entries.filter((entry) => entry.kind === 'draft' || entry.kind === 'note');
  return {
    memories,
    texts: memories.map(({ fields }) => fields['content']),
    failures: entries.filter((entry) => entry.kind === 'failure'),
    notes: entries.flatMap((entry) => (entry.kind === 'remark' ? `${entry.text} (${entry.place})` : [])),
  };
}

const readJson = (value: unknown, textColumns?: string) => read('a.json', JSON.stringify(value), textColumns);

describe('a table', () => {
  test.each([
    'Customer,Kind,Place\nAnn,call,Graz\nCid,note,Wien\nDan,call,Rom',
    'Customer,Kind,Place\nAnn,call,Graz\n,,\nCid,note,\nDan,call,Rom',
    'Customer,Kind\nCid,title\nDan,call',
    'Customer;Kind;Place\nCid;call, note, mail;Wien\nDan;call;Rom',
    ',Customer,Kind\n0,Cid,content\n1,Dan,call',
    'Customer\nAnn\nText\nDan',
    'sep=;\nCustomer;Kind\nAnn;call',
  ])('without a column of content is refused with its header: %j', async (text) => {
    await expect(read('a.csv', text)).rejects.toThrow(/has no column of content; its first row is ",?Customer/);
  });

  test.each([
    ['Calls,2026\nCustomer,Note,Place\nAnn,late,Graz', 'late (Customer: Ann; Place: Graz)'],
    ['Exported by,Bo\n\nCustomer,Note\nAnn,late', 'late (Customer: Ann)'],
    ['Calls, late, 2026\nCustomer;Note\nAnn;late', 'late (Customer: Ann)'],
    ['Summary,Kind\nLate,note', 'Late (Kind: note)'],
  ])('has its header below its captions, and above its data: %j', async (text, stored) => {
    expect((await read('a.csv', text)).texts).toEqual([stored]);
  });

  test('in a text file is no note, and a note with tabs or a line "Notes" is no table', async () => {
    const table = Buffer.from('\uFEFFNév\tÁr\r\n"Győr\nPécs"\t1\r\nEger\t2\r\n', 'utf16le');
    await expect(read('a.txt', table)).rejects.toThrow('has no column of content');
    expect((await read('a.txt', table, 'Név')).texts).toEqual(['Győr\nPécs', 'Eger']);
    for (const note of ['To:\tAnn\nHello\nBye', 'Monday\nMet Ann\nNotes\nCall her'])
      expect((await read('a.txt', note)).texts).toEqual([`a: ${note}`]);
  });

  test('in another encoding is refused with the encodings of several languages', async () => {
    await expect(read('a.csv', Buffer.from('note\nGy\xf5r', 'latin1'))).rejects.toMatchObject({
      hint: expect.stringMatching(/depends on the language.*windows-1252.*windows-1250.*windows-1251/),
    });
  });
});

describe('JSON', () => {
  test('has a text in parts as one text, once', async () => {
    const link = { type: 'text_link', text: 'this', href: 'https://x.example' };
    const parts = [{ type: 'plain', text: 'See ' }, link, { type: 'plain', text: ' tomorrow' }];
    const messages = [{ from: 'Ann', text: ['See ', link, ' tomorrow'], text_entities: parts }];
    const found = await readJson({ messages });
    expect(found).toMatchObject({ texts: ['See this tomorrow (from: Ann)'], failures: [], notes: [] });
    expect(JSON.stringify(found.memories[0]!.fields)).toContain(link.href);
  });

  test('has blocks in its text only if they say more than the text', async () => {
    const message = (text: string) => ({ text: '*deploy* done', blocks: [{ type: 'rich', elements: [{ text }] }] });
    const others = [message('deploy done'), message('by Bo'), { title: 'Pineapple', list: [{ text: 'apple' }] }];
    expect((await readJson(others)).texts).toEqual([
      '*deploy* done',
      '*deploy* done (blocks: by Bo)',
      'Pineapple (list: apple)',
    ]);
  });

  const board = {
    name: 'House',
    desc: 'Repairs',
    cards: [
      { name: 'Wall', desc: 'Blue', labels: [{ name: 'paint' }] },
      { name: 'Door', desc: '' },
    ],
    actions: [{ data: { text: 'Green' } }],
  };

  test.each([
    [undefined, ['House: Repairs', 'Wall: Blue', 'Door']],
    ['name,desc', ['House (desc: Repairs)', 'Wall (desc: Blue)', 'Door']],
  ])('of a board has its cards, and names what recall will not find (columns: %s)', async (columns, texts) => {
    const notes = [expect.stringMatching(/does not search.*: actions\)/)];
    expect(await readJson(board, columns)).toMatchObject({ texts, failures: [], notes });
  });

  test('keeps the ids that records had with their lists, or with desc beside a title', async () => {
    const { name, ...metadata } = board;
    const formers = [{ id: rowIdOf({ content: name, metadata }) }];
    expect((await readJson(board, 'name,desc')).memories[0]).toMatchObject({ formers });
    const { memories } = await readJson([{ title: 'Wall', desc: 'Blue' }]);
    expect(memories).toMatchObject([{ id: rowIdOf({ content: 'Wall', metadata: { desc: 'Blue' } }) }]);
  });

  test('has a memory for each comment of a list that is too long for one, and no syntax in a long value', async () => {
    const body = 'word '.repeat(8_000).trim();
    const comments = [{ body: `a ${body}` }, { body: `b ${body}` }];
    expect((await readJson([{ title: 'Long', comments }])).texts).toEqual(['Long', `a ${body}`, `b ${body}`]);
    const log = { out: body, err: body };
    expect((await readJson([{ title: 'Long', log }])).texts).toEqual([`Long (log: out: ${body}, err: ${body})`]);
  });

  test('has the words of a named document, under the id of its JSON', async () => {
    const paragraph = (...content: object[]) => ({ type: 'paragraph', content });
    const marks = [{ type: 'strong' }, { type: 'link', attrs: { href: 'https://x.example' } }];
    const content = [
      paragraph({ type: 'text', text: 'Cannot ' }, { type: 'text', text: 'log in', marks }),
      paragraph({ type: 'mention', attrs: { id: '7', text: '@Bo' } }),
    ];
    const description = { type: 'doc', version: 1, content };
    const words = 'Cannot log in (https://x.example)\n@Bo';
    const { texts } = await readJson(
      [{ fields: { summary: 'Login', description } }],
      'fields.summary,fields.description',
    );
    expect(texts).toEqual([`Login (fields.description: ${words})`]);
    const json = JSON.stringify(description);
    expect((await readJson([{ description }], 'description')).memories).toMatchObject([
      { id: rowIdOf({ content: json }), fields: { content: words }, released: { content: json } },
    ]);
  });
});

describe('Markdown', () => {
  test.each([
    ['| db | 5433 | old |', 'Host: db; Port: 5433; old'],
    ['| `a | b` | 5433 |', 'Host: `a | b`; Port: 5433'],
    ['| [[db|main]] | a \\| b |', 'Host: [[db|main]]; Port: a | b'],
  ])('has the names of the columns in %j, which keeps its key', async (row, text) => {
    expect(await read('a.md', `| Host | Port |\n|-|-|\n${row}`)).toMatchObject({
      memories: [{ key: noteKeyOf([], row) }],
      texts: [`a: ${text}`],
      notes: [],
    });
  });

  test.each(['Gate\n\n%%\n## Drawing', '%%\nGate\n\n# Drawing'])('of a drawing has no marks: %j', async (start) => {
    const drawing = `---\nexcalidraw-plugin: parsed\n---\n${start}\n\`\`\`compressed-json\nN4KAk\n\`\`\`\n%%`;
    const { texts, notes } = await read('a.md', drawing);
    expect([texts.at(-1), notes]).toEqual(['a: Gate', [expect.stringContaining('data of a drawing')]]);
  });
});

/** What each form of file becomes, before any node is involved. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, test } from 'vitest';
import { fakeCli } from '../../../test/fake-cli.js';
import type { ImportForm, ReadOptions } from '@engram/import/options';
import type { Draft } from '@engram/import/entries';
import { openInput } from '@engram/import/input';
import { someOf } from '../../../../../tools/testing/test-tier.js';

const directory = realpathSync(mkdtempSync(join(tmpdir(), 'engram-forms-')));
afterAll(() => rmSync(directory, { recursive: true }));

function file(name: string, content: string | Buffer): string {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

async function readPath(path: string, from?: ImportForm, encoding?: string, more: ReadOptions = {}) {
  const { form, entries, trees } = await openInput(fakeCli(), path, { from, encoding, ...more });
  const [drafts, failures, remarks]: [Pick<Draft, 'id' | 'fields'>[], string[], string[]] = [[], [], []];
  let expired = 0;
  for (const source of [entries, ...trees.flatMap(({ files }) => files.map((each) => each.read()))])
    for await (const entry of source)
      if (entry.kind === 'draft') drafts.push(entry);
      else if (entry.kind === 'note') drafts.push({ id: entry.key, fields: entry.fields });
      else if (entry.kind === 'failure') failures.push(`${entry.place}: ${entry.reason}`);
      else if (entry.kind === 'remark') remarks.push(entry.text);
      else if (entry.kind === 'empty-file') remarks.push(`${entry.place} is empty`);
      else expired += 1;
  const fields = drafts.map((draft) => draft.fields);
  return {
    form,
    fields,
    texts: fields.map(({ content }) => content),
    ids: drafts.map(({ id }) => id),
    failures,
    remarks,
    expired,
  };
}

const read = (content: string | Buffer, name = 'notes', from?: ImportForm) => readPath(file(name, content), from);
const lines = (...values: unknown[]) => values.map((value) => `${JSON.stringify(value)}\n`).join('');
const entity = (name: string) => ({ type: 'entity', name, entityType: 'person', observations: ['rows'] });

describe('text @slow', () => {
  const utf16 = (text: string) => Buffer.from(text, 'utf16le');
  const savings: Record<string, (text: string) => Buffer | string> = {
    'a byte order mark': (text) => `\uFEFF${text}`,
    CRLF: (text) => text.replaceAll('\n', '\r\n'),
    CR: (text) => text.replaceAll('\n', '\r'),
    'UTF-16 and CRLF': (text) => utf16(`\uFEFF${text.replaceAll('\n', '\r\n')}`),
    'big-endian UTF-16': (text) => utf16(`\uFEFF${text}`).swap16(),
  };
  const records = [{ content: 'Zoë pays 5 €' }, { content: 'Bo rows' }];
  const samples = [
    lines(...records),
    JSON.stringify(records, null, 2),
    'content,tags\nZoë pays 5 €,\nBo rows,\n',
    '- Zoë pays 5 €\n- Bo rows\n',
  ];

  test.each(Object.entries(savings))('with %s gives the same memories in every form', async (_name, save) => {
    for (const sample of samples) {
      const { form, ids } = await read(sample);
      expect(await read(save(sample))).toMatchObject({ form, ids, texts: ['Zoë pays 5 €', 'Bo rows'], failures: [] });
    }
  });

  test.each<[string, (text: string) => Buffer]>([
    ['windows-1252', (text) => Buffer.from(text.replaceAll('€', '\x80'), 'latin1')],
    ['utf-16le', utf16],
    ['utf-16be', (text) => utf16(text).swap16()],
  ])('in %s is refused in every form, and gives the same memories with --encoding', async (encoding, save) => {
    for (const sample of samples) {
      const { form, ids } = await read(sample);
      await expect(read(save(sample))).rejects.toMatchObject({ hint: expect.stringContaining(encoding) });
      expect(await readPath(file('notes', save(sample)), undefined, encoding)).toMatchObject({ form, ids });
    }
  });

  const saved = (text: string, name = 'saved.csv') => file(name, Buffer.from(text, 'latin1'));

  test.each([
    ['windows-1250', 'Gy\xf5rbe', 'Győrbe'],
    ['cp1252', 'caf\xe9', 'café'],
    ['windows-1251', '\xc4\xee\xec 5', 'Дом 5'],
    ['shift_jis', '\x83\x5c\x83\x74\x83\x67', 'ソフト'],
  ])('in %s is refused with its line, and read with --encoding', async (encoding, bytes, text) => {
    for (const lineEnd of ['\n', '\r\n', '\r']) {
      const path = saved(['text', 'a', bytes].join(lineEnd));
      await expect(readPath(path)).rejects.toMatchObject({
        message: expect.stringContaining('is not UTF-8 in line 3'),
        hint: expect.stringContaining('--encoding windows-1252'),
      });
      expect(await readPath(path, undefined, encoding)).toMatchObject({ texts: ['a', text], remarks: [] });
    }
  });

  test('is refused if it does not fit --encoding, which needs a known name and yields to a byte order mark', async () => {
    await expect(readPath(saved('text\n\x83\n'), undefined, 'sjis')).rejects.toThrow('is not SHIFT_JIS in line 2');
    await expect(readPath(saved('text\n'), undefined, 'ansi')).rejects.toThrow('"ansi" is not a known encoding');
    expect((await readPath(file('marked.csv', '\uFEFFtext\nZoë'), undefined, 'cp1252')).texts).toEqual(['Zoë']);
  });

  test('with a broken character far from its start is refused before a line is handed out', async () => {
    const start = lines(records[0]).repeat(20_000);
    const path = file('long.jsonl', Buffer.concat([Buffer.from(start), Buffer.from('{"content":"\xe9"}', 'latin1')]));
    await expect(openInput(fakeCli(), path)).rejects.toMatchObject({
      message: expect.stringContaining('in line 20001'),
      hint: expect.stringContaining('correct that line'),
    });
  });

  test('of a folder with two encodings is never garbled', async () => {
    saved('- Zo\xeb rows', 'mixed/a.md');
    file('mixed/b.md', '- Zoë swims');
    file('mixed/c.md', '- Bo runs');
    expect(await readPath(join(directory, 'mixed'))).toMatchObject({
      texts: ['b: Zoë swims', 'c: Bo runs'],
      failures: [expect.stringMatching(/^a.md: .*line 1.*--encoding windows-1252/)],
    });
    expect(await readPath(join(directory, 'mixed'), undefined, 'cp1252')).toMatchObject({
      texts: ['a: Zoë rows', 'c: Bo runs'],
      failures: [expect.stringMatching(/^b.md: the file is UTF-8/)],
    });
  });

  test.each<[string | Buffer, string]>([
    [gzipSync('{"content":"a"}'), 'is compressed with gzip'],
    ['PK\x03\x04\0\0memories.json', 'is a zip archive'],
    ['PK\x03\x04\0\0xl/workbook.xml', 'is a spreadsheet'],
    ['SQLite format 3\0', 'is an SQLite database'],
    [Buffer.from(Array.from({ length: 999 }, (_, i) => (i * 37) % 256)), 'is binary data'],
    [Buffer.from('- \xcf\xf0\xe8\xe2\xe5\xf2\n- \xcf\xf0\xe8\xe2\xe5\xf2\n', 'latin1'), 'is not UTF-8 in line 1'],
    ["{'results': [{'memory': 'Rows'}]}", 'as Python prints it'],
    ['{\n"a": 1\n}', 'has no list of memories'],
    ['connection refused\n', 'is text, but neither JSON'],
  ])('that cannot be read gets one message (%#)', async (content, cause) => {
    await expect(read(content)).rejects.toThrow(cause);
  });

  test('of JSON Lines is read as it arrives', async () => {
    let pieces = 0;
    async function* endless() {
      for (; ; pieces++) yield lines({ content: 'a'.repeat(10_000) });
    }
    const { entries } = await openInput(fakeCli({ stdin: endless() }), '-');
    for await (const entry of entries) if (entry.kind === 'draft') break;
    expect(pieces).toBeLessThan(100);
  });
});

describe('JSON', () => {
  test('objects that are glued together, or follow a torn one, are recovered', async () => {
    const [ada, bo, kai] = ['Ada', 'Bo', 'Kai'].map((name) => JSON.stringify(entity(name)));
    expect(await read(`{"type":"ent\n${ada}${bo}\n{"type":"entity","name":"To${kai}\n`)).toMatchObject({
      form: 'server-memory',
      texts: ['Ada: rows', 'Bo: rows', 'Kai: rows'],
      failures: [expect.stringMatching(/^line 1: is not JSON/), expect.stringMatching(/^line 3: is not JSON/)],
    });
  });

  test('a damaged record of a document costs that record, and its metadata is no memory', async () => {
    const results = [{ memory: 'a' }, { memory: 'oops', metadata: { content: 'inner' } }, { memory: 'c' }];
    expect(await read(JSON.stringify({ results }, null, 2).replace('"oops"', 'oops'))).toMatchObject({
      texts: ['a', 'c'],
      failures: [expect.stringMatching(/^line 6: is not JSON/)],
    });
  });

  test('a document that is cut off between two records says so', async () => {
    expect(await read('[\n{"content":"a"},\n{"content":"b"},\n')).toMatchObject({
      texts: ['a', 'b'],
      remarks: [expect.stringContaining('cut off')],
    });
  });

  test('values that jq has printed one after another are read', async () => {
    const printed = ['a', 'b'].map((content) => JSON.stringify({ content, tags: ['t'] }, null, 2)).join('\n');
    expect(await read(printed)).toMatchObject({ texts: ['a', 'b'], failures: [], remarks: [] });
  });

  test('a valid document with unusual line breaks, and a copy with its code fence, are read whole', async () => {
    for (const text of [
      '{"results":[{"memory":"a"},\n{"memory":"b"}]}',
      '```json\n{"memory":"a"}\n{"memory":"b"}\n```',
      '```json\n[\n{"text":"a"},\n{"text":"b"}\n]\n```',
    ])
      expect(await read(text, 'm.json')).toMatchObject({ texts: ['a', 'b'], failures: [], remarks: [] });
  });

  test('a record without content is not taken for a document because of its metadata', async () => {
    expect((await read(lines({ contnet: 'a', metadata: { items: [] } }))).failures).toEqual([
      expect.stringMatching(/^line 1: has no text .* --text-columns \(its fields: contnet, metadata\)/),
    ]);
  });

  test.each([
    ['lines', (records: object[]) => lines(...records)],
    ['an array', (records: object[]) => JSON.stringify(records, null, 1)],
    ['a response', (issues: object[]) => JSON.stringify({ message: 'ok', issues, users: [{ login: 'bo' }] })],
    ['GraphQL', (nodes: object[]) => JSON.stringify({ data: { issues: { nodes } } }, null, 1)],
  ])('records without content, as %s, are read like rows', async (_form, write) => {
    const issue = { title: 'Login fails', body: 'In Safari', number: 7, closed: null, labels: [{ name: 'bug' }] };
    const comments = [{ body: 'Me too' }];
    expect((await read(write([issue, { title: 'Slow', body: null, comments }]), 'issues.json')).fields).toMatchObject([
      { content: 'Login fails: In Safari (number: 7)', tags: ['bug'], metadata: { number: 7 } },
      { content: 'Slow (comments: Me too)', metadata: { comments } },
    ]);
  });

  test.each(['comments', 'items'])('a record keeps its own text beside the records in its %s', async (name) => {
    const issue = { title: 'Export hangs', body: 'Above 40 pages', [name]: [{ content: 'Same here' }] };
    const { texts, ids } = await read(JSON.stringify([issue]));
    expect(texts).toEqual(['Export hangs: Above 40 pages', 'Same here']);
    expect(ids[1]).toBe((await read(lines({ content: 'Same here' }))).ids[0]);
  });

  test('a checklist has its items in its text, or a remark if it has the field content', async () => {
    const listContent = [
      { text: 'Tent', isChecked: true },
      { text: 'Stove', isChecked: false },
    ];
    expect((await read(lines({ title: 'Packing', listContent }))).texts).toEqual([
      'Packing (listContent: Tent (isChecked), Stove)',
    ]);
    const { remarks } = await read(lines({ content: 'Packing', listContent }));
    expect(remarks).toContainEqual(expect.stringContaining('--text-columns'));
  });

  test('--text-columns names the fields of the text, also inner ones', async () => {
    const path = file('jira.json', JSON.stringify({ issues: [{ key: 'AB-1', fields: { summary: 'Login fails' } }] }));
    expect((await readPath(path, undefined, undefined, { textColumns: 'fields.summary,key' })).texts).toEqual([
      'Login fails (key: AB-1)',
    ]);
  });

  test('a record with content is stored although its type is that of a graph', async () => {
    const { fields } = await read(lines({ content: 'Acme Ltd', type: 'entity' }));
    expect(fields).toMatchObject([{ content: 'Acme Ltd', metadata: { type: 'entity' } }]);
  });

  test('a null is an absent field', async () => {
    const { ids } = await read(lines({ content: 'a' }));
    expect((await read(lines({ content: 'a', tags: null, when: null, key: null, colour: null }))).ids).toEqual(ids);
  });

  test('an unknown field, and a value that is not meant as that of a memory, become metadata', async () => {
    const record = { content: 'a', colour: 1, id: 7, confidence: 'high', when: 'today', 'engram.size': 2 };
    expect((await read(lines(record))).fields).toEqual([
      {
        content: 'a (when: today)',
        metadata: { colour: 1, id: 7, confidence: 'high', when: 'today', 'column engram.size': 2 },
      },
    ]);
  });

  test('a value that is too long for the metadata goes into the text', async () => {
    const log = 'x'.repeat(70_000);
    expect((await read(lines({ content: 'a', log, host: 'b' }))).fields).toEqual([
      { content: `a (log: ${log})`, metadata: { host: 'b' } },
    ]);
  });

  test('an integer that would be rounded is kept as a string, with a remark', async () => {
    expect(await read('{"content":"a","metadata":{"chat":9007199254740993,"n":3}}')).toMatchObject({
      fields: [{ metadata: { chat: '9007199254740993', n: 3 } }],
      remarks: [expect.stringContaining('kept as a string')],
    });
  });

  test('a graph is the same as lines, with a marker, without types, and as a document', async () => {
    const { type: _type, ...ada } = entity('Ada');
    const relation = { from: 'Ada', to: 'Mill', relationType: 'buys_at' };
    const { ids, texts } = await read(lines(entity('Ada'), { type: 'relation', ...relation }));
    expect(texts).toEqual(['Ada: rows', 'Ada buys at Mill']);
    const document = { entities: [ada], relations: [relation] };
    for (const other of [lines({ type: '_aim' }, ada, relation), lines(document), JSON.stringify(document, null, 1)])
      expect(await read(other)).toMatchObject({ form: 'server-memory', ids, failures: [], remarks: [] });
  });

  test('an empty observation is no memory', async () => {
    const graph = lines(
      { ...entity('Ada'), observations: ['rows', ' ', { text: '' }] },
      { ...entity('Bo'), observations: [''] },
    );
    expect((await read(graph)).texts).toEqual(['Ada: rows', 'Bo (person)']);
  });

  test('a record with created_at is not taken for mem0, and says how it was read', async () => {
    const { form, fields, remarks } = await read(
      lines({ id: 7, content: 'a', created_at: '2020-01-02', user_id: 'bo' }),
    );
    expect([form, remarks]).toEqual(['engram', [expect.stringContaining('created_at became its time')]]);
    expect(fields).toEqual([
      { content: 'a', tags: [], when: '2020-01-02T00:00:00.000Z', metadata: { id: 7, user_id: 'bo' } },
    ]);
  });

  test('the fields of an entity that have no place are named', async () => {
    expect((await read(lines({ ...entity('Ada'), weight: 2 }))).remarks).toEqual([
      'the field "weight" of an entity was left out',
    ]);
  });
});

describe('mem0', () => {
  const time = '2024-03-05T10:00:00.000Z';
  test.each<[string, object]>([
    [
      'Python',
      {
        results: [
          { id: 'm', memory: 'Rows', user_id: 'bo', categories: ['sport'], created_at: '2024-03-05T02:00:00-08:00' },
        ],
      },
    ],
    ['TypeScript', [{ id: 'm', memory: 'Rows', userId: 'bo', categories: ['sport'], metadata: null, createdAt: time }]],
    [
      'its command line',
      {
        scope: { user_id: 'bo' },
        data: [{ id: 'm', memory: 'Rows', categories: ['sport'], created_at: '2024-03-05 10:00:00' }],
      },
    ],
    [
      'the API of OpenMemory',
      { items: [{ id: 'm', content: 'Rows', user_id: 'bo', categories: ['sport'], created_at: 1_709_632_800 }] },
    ],
    [
      'a backup of OpenMemory',
      {
        user: { id: 'u1', user_id: 'bo' },
        categories: [{ id: 'c1', name: 'sport' }],
        memories: [
          { id: 'm', user_id: 'u1', content: 'Rows', created_at: time, state: 'active', category_ids: ['c1'] },
          { id: 'n', user_id: 'u1', content: 'Smokes', created_at: time, state: 'deleted' },
        ],
      },
    ],
  ])('from %s gives the same memory', async (_from, document) => {
    expect(await read(JSON.stringify(document, null, 2))).toMatchObject({
      form: 'mem0',
      fields: [{ content: 'Rows', tags: ['bo', 'sport'], when: time }],
      ids: (await read(lines({ id: 'm', memory: 'Rows' }))).ids,
      failures: [],
    });
  });

  test('with --from, keeps a memory until the end of its last day, and counts one whose day is over', async () => {
    const memories = lines(
      { memory: 'a', expirationDate: '2099-01-31' },
      { memory: 'b', expiration_date: '2001-01-31' },
    );
    expect(await read(memories, 'm.jsonl', 'mem0')).toMatchObject({
      fields: [{ metadata: { 'engram.expires_at': '2099-01-31T23:59:59.999Z' } }],
      expired: 1,
    });
  });

  test('has relations and agents, and says that a page is not everything', async () => {
    const relations = [{ source: 'bo', relationship: 'works_at', destination: 'mill' }];
    expect(await read(lines({ count: 9, results: [{ memory: 'a', agentId: 'coach' }], relations }))).toMatchObject({
      fields: [{ tags: ['coach'] }, { content: 'bo works at mill' }],
      remarks: ['this is one page of 9 memories; import the other pages too'],
    });
  });
});

describe('Markdown @slow', () => {
  const notes = async (...text: string[]) => (await read(text.join('\n'), 'notes.md')).texts;

  test('has a memory for each item, paragraph and row, below its headings', async () => {
    expect(
      await notes(
        ...['# Mill', 'It is old.', '## People', '- Ada', '  - likes tea', '- Bo rows', '  on Sundays', ''],
        ...['Build', '-----', 'Steps:', '1. Run', '   ```sh', '   # not a heading', '   ```', ''],
        ...['| Port | Use |', '|---|---|', '| 80 | web |', '| 81 | `a|b` |', '', '## Never push to main'],
      ),
    ).toEqual([
      'Mill: It is old.',
      'Mill > People > Ada: likes tea',
      'Mill > People: Bo rows\non Sundays',
      'Mill > Build > Steps: 1. Run\n\n```sh\n# not a heading\n```',
      'Mill > Build: Port: 80; Use: web',
      'Mill > Build: Port: 81; Use: `a|b`',
      'Mill: Never push to main',
    ]);
  });

  test('takes tags, time and title from front matter, and names its file', async () => {
    const { fields } = await read(
      '---\ntitle: Kiln\ntags: [a, b]\ndate: 2024-05-01\nbatch: 007\n---\nIt is hot.',
      'kiln.md',
    );
    expect(fields).toEqual([
      expect.objectContaining({ content: 'Kiln: batch: 007' }),
      {
        content: 'Kiln: It is hot.',
        tags: ['a', 'b'],
        when: '2024-05-01T00:00:00.000Z',
        metadata: expect.objectContaining({ batch: '007', source: join(directory, 'kiln.md') }),
      },
    ]);
  });

  test('with front matter that is not quite YAML, or with rules instead, loses no text', async () => {
    expect(await notes('---', 'description: Rule: be brief', 'globs: *.ts', '---', 'Text')).toEqual([
      'Rule: be brief',
      'globs: *.ts',
      'Text',
    ]);
    expect(await notes('---', '- one', '', '---', '- two')).toEqual(['one', 'two']);
  });

  test('knows the markers of other editors', async () => {
    expect(await notes('#\u00a0A', '-\u00a0one', '•\ttwo', '', 'three', '§', 'four')).toEqual([
      'A: one',
      'A: two',
      'A: three',
      'A: four',
    ]);
  });

  test('says what it leaves out', async () => {
    expect((await read('<!-- draft -->\n\n# Empty\n', 'n.md')).remarks).toEqual([
      'an HTML comment was left out',
      'a heading without text below it was left out',
    ]);
  });

  const base64 = 'iVBORw0KGgo+'.repeat(50_000);
  const drawing = (fence: string) => `---\nexcalidraw-plugin: parsed\n---\nGate\n\n\`\`\`${fence}\n\`\`\`\n%%\n`;

  test.each([
    [
      'a picture',
      `See ![the gate](data:image/png;base64,${base64}) first`,
      'See ![the gate](data:image/png;base64,[data]) first',
    ],
    ['a picture', `Gate\n\n[image1]: <data:image/png;base64,${base64}>`, 'Gate'],
    ['a long text', `Key\n${base64.replace(/.{76}/g, '$&\n').slice(0, 77 * 90)}`, 'Key\n[data]'],
    ['the outline', `A <path d="M${'1.5 2L'.repeat(50)}"/>`, 'A <path d="[data]"/>'],
    ['the data of a drawing', drawing('compressed-json\nN4KAk\n\nARALg'), 'Gate'],
    ['the data of a drawing', drawing('json\n{\n\t"type": "excalidraw"\n}'), 'Gate'],
  ])('leaves out %s, and keeps the words around it', async (what, text, kept) => {
    const { texts, remarks } = await read(text, 'notes.md');
    expect(texts.at(-1)).toBe(kept);
    expect(remarks).toEqual([expect.stringMatching(new RegExp(`^${what} .*left out`))]);
  });

  test.each(['data:text/plain;base64,SGk=', 'ACGT'.repeat(1_500), '```json\n{"type": "excalidraw"}\n```'])(
    'keeps what only looks like such data (%#)',
    async (text) => expect(await notes(text)).toEqual([text]),
  );

  test('splits a long paragraph between words', async () => {
    const words = Array.from({ length: 4_000 }, (_, i) => `w${i}`).join(' ');
    const parts = await notes(words);
    expect([parts.length, parts.join(' ')]).toEqual([3, words]);
  });

  test('is not taken for the JSON that it quotes, nor for a table', async () => {
    expect((await read('# A\n```\n{"content":"a"}\n{"content":"b"}\n{"content":"c"}\n```\n')).form).toBe('markdown');
    expect((await read('# A\n\n| note | by |\n|---|---|\n| a | b |\n')).form).toBe('markdown');
  });

  test('of a folder leaves out packages, other files and links to elsewhere, and goes on after a bad file', async () => {
    file('vault/ada.md', '- likes tea');
    file('vault/bad.md', gzipSync('a'));
    file('vault/deep/MEMORY.md', '- Bo rows');
    file('vault/node_modules/x/README.md', '- no');
    file('vault/photo.png', '');
    symlinkSync(dirname(file('elsewhere/secret.md', '- no')), join(directory, 'vault/link'), 'junction');
    const { texts, failures, remarks } = await readPath(join(directory, 'vault'));
    expect(texts).toEqual(['ada: likes tea', 'deep: Bo rows']);
    expect(failures).toEqual(['bad.md: the file is compressed with gzip']);
    expect(remarks).toHaveLength(3);
  });

  test.each([
    ['Gateway.md', '# Overview\n\nIt ends TLS.', ['Gateway > Overview: It ends TLS.']],
    ['0003-use-redis.md', '# 3. Use Redis\n\nIt is fast.', ['3. Use Redis: It is fast.']],
    ['Cafe\u0301 0123456789abcdef0123456789abcdef.md', '# Café\n- Opens at 8', ['Café: Opens at 8']],
    ['ops___dns%3A zones.md', '- Two', ['ops/dns: zones: Two']],
    ['Ledger.md', '---\nOwner: treasury\nhosts: [a, b]\nid: 7\n---\n', ['Ledger: Owner: treasury; hosts: a, b']],
    ['Door.md', '---\naliases:\n  - gate\n---\n# Door\nBlue', ['Door: aliases: gate', 'Door: Blue']],
    ['Walnut.md', '---\ntags: [tree]\n---\n', ['Walnut']],
    ['Cache.md', '---\nstatus: draft\n---\nUse Redis', ['Cache: status: draft', 'Cache (status: draft): Use Redis']],
    [
      'cache.md',
      '# Cache\n## Status\nSuperseded by [9](9.md)\n## Decision\nUse Redis',
      [
        'Cache > Status (status: Superseded by 9): Superseded by [9](9.md)',
        'Cache > Decision (status: Superseded by 9): Use Redis',
      ],
    ],
    [
      'Proxy.md',
      'status:: archived\n\n- Use Squid',
      ['Proxy: status:: archived', 'Proxy (status: archived): Use Squid'],
    ],
    ['Todo.md', '- Pack\n- id:: 64a1\n  collapsed:: true\n  Leave', ['Todo: Pack', 'Todo: Leave']],
    [
      'Plan.md',
      '- Trip\n  id:: 64a1\n  collapsed:: true\n  - Book it\n    who:: Ada\n- ```\n  id:: code\n  ```',
      ['Plan > Trip: Book it\nwho:: Ada', 'Plan:\n```\nid:: code\n```'],
    ],
  ])('%s has in its text what a person sees, alone and in its folder', async (name, text, expected) => {
    const path = file(`seen-${name.length}-${text.length}/${name}`, text);
    for (const given of [path, dirname(path)]) expect((await readPath(given)).texts).toEqual(expected);
  });

  test.each([
    ['2024-03-05.md', '2024-03-05T00:00:00.000Z'],
    ['2021_03_15.md', '2021-03-15T00:00:00.000Z'],
    ['Standup 20240305.md', '2024-03-05T00:00:00.000Z'],
    ['2024-13-05.md', undefined],
    ['invoice 920240305.md', undefined],
  ])('%s has the time %s', async (name, when) => {
    expect((await read('- Met Ada', name)).fields[0]!['when']).toBe(when);
  });

  test('of a folder names the files that yield nothing', async () => {
    file('sparse/full.md', 'Text');
    file('sparse/empty.md', '');
    expect((await readPath(join(directory, 'sparse'))).remarks).toEqual(['empty.md is empty']);
  });

  test('of a folder follows the rules of Git from above and below, but not against the folder itself', async () => {
    file('repo/.git/info/exclude', 'scratch.md\n');
    file('repo/.gitignore', '\uFEFFvendor/\r\n*.draft.md\r\n/private\r\n');
    file('repo/docs/.gitignore', '!keep.draft.md\n');
    const names = [
      'docs/a',
      'docs/b.draft',
      'docs/keep.draft',
      'docs/scratch',
      'docs/vendor/c',
      'private/d',
      'logseq/bak/e',
    ];
    for (const name of names) file(`repo/${name}.md`, 'x');
    const found = async (path: string, more = {}) =>
      (await readPath(join(directory, path), undefined, undefined, more)).texts.join(' ').replaceAll(': x', '');
    expect([await found('repo'), await found('repo/docs')]).toEqual(['a keep.draft', 'a keep.draft']);
    expect(await found('repo/private')).toBe('private > d');
    expect(await found('repo', { ignore: false })).toBe('a b.draft keep.draft scratch private > d vendor > c');
  });
});

describe('CSV', () => {
  test.each(someOf([';', ',', '\t', '|']))(
    'with %j is read below titles, with empty rows and quoted line breaks',
    async (separator) => {
      const rows = [
        ['Notes', '', ''],
        [],
        ['Zip', ' TEXT ', 'Labels'],
        ['00123', '"a, ""b""\nc"', '"x; y"'],
        ['', '', ''],
      ];
      const table = rows.map((row) => row.join(separator)).join('\n');
      for (const text of [table, `sep=${separator}\n${table}`])
        expect(await read(text)).toMatchObject({
          fields: [{ content: 'a, "b"\nc (Zip: 00123)', tags: ['x', 'y'], metadata: { Zip: '00123' } }],
          failures: [],
          remarks: ['a row above the header was left out'],
        });
    },
  );

  test('loses only the row that has a stray quote or too many cells', async () => {
    expect(await read('content,n\n"open,1\na 5" disk,2\nx,y,3\n"last",4\n')).toMatchObject({
      texts: ['a 5" disk (n: 2)', 'last (n: 4)'],
      failures: ['line 2: has a quote that is not closed', expect.stringMatching(/^line 4: has 3 cells/)],
    });
  });

  test('makes no memory of a code fence or of totals', async () => {
    expect(await read('```csv\ncontent,n\na,1\nTotal,1\n```\n', 't.csv')).toMatchObject({
      texts: ['a (n: 1)'],
      remarks: ['a row of totals was left out'],
    });
  });

  test('has its title in front of the text', async () => {
    expect((await read('Title,Body\nKiln,It is hot\n,It is cold\n')).texts).toEqual(['Kiln: It is hot', 'It is cold']);
  });

  test('shows every column of a row, also of one without a text, or those that are named', async () => {
    const path = file(
      'hosts.csv',
      'name,Owner,region,notes,updated\nmailer,growth,,Sends mail,today\nthumbs,media,Dublin,,\n',
    );
    const texts = async (textColumns?: string) => (await readPath(path, undefined, undefined, { textColumns })).texts;
    expect(await texts()).toEqual(['mailer: Sends mail (Owner: growth)', 'thumbs (Owner: media; region: Dublin)']);
    expect(await texts('owner, Region')).toEqual(['growth', 'media (region: Dublin)']);
    await expect(texts('owner,town')).rejects.toThrow('lacks a column of "owner,town"; its first row is "name,Owner');
  });

  test('has a tag for each hashtag', async () => {
    expect((await read('content,tags\na,#x #y; C# code; #12\n')).fields).toMatchObject([
      { tags: ['x', 'y', 'C# code', '#12'] },
    ]);
  });

  test('counts a row whose time is over as expired, whatever its tags are', async () => {
    const rows = 'content,expires_at,tags\na,2001-01-01,\nb,2001-01-01,pinned\nc,2999-01-01,\n';
    expect(await read(rows)).toMatchObject({ texts: ['c'], expired: 2 });
  });

  test('with one column keeps the commas of its text', async () => {
    expect((await read('content\nred, green\n"a, b"\n', 't.csv')).texts).toEqual(['red, green', 'a, b']);
  });

  test.each([
    [['01/02/2024', '13/02/2024'], '2024-02-01T00:00:00.000Z'],
    [['1/2/24 3:04 PM', '2/13/24'], '2024-01-02T15:04:00.000Z'],
    [['1-Feb-24'], '2024-02-01T00:00:00.000Z'],
    [['01.02.2024 12:30'], '2024-02-01T12:30:00.000Z'],
    [['"Feb 1, 2024"'], '2024-02-01T00:00:00.000Z'],
    [['2024-02-01 10:00:00+02'], '2024-02-01T08:00:00.000Z'],
  ])('reads the dates %j', async (dates, when) => {
    const { fields } = await read(`content,date\n${dates.map((date) => `a,${date}\n`).join('')}`);
    expect(fields[0]).toMatchObject({ when });
  });

  test('keeps a date that it would have to guess as text', async () => {
    expect(await read('content,date\na,01/02/2024\nb,45000\nc,2024-02-30\n')).toMatchObject({
      texts: ['a (date: 01/02/2024)', 'b (date: 45000)', 'c (date: 2024-02-30)'],
      failures: [],
    });
  });

  test('without a column of content takes its titles', async () => {
    expect((await read('Summary,Status\nLogin fails,Done\n', 't.csv')).texts).toEqual(['Login fails (Status: Done)']);
  });

  test('gives a row the same id in any order of columns, whenever it was updated', async () => {
    const { ids } = await read('content,Zip,updated_at\na,1,2024-01-01\n');
    expect((await read('Updated At;zip;Content\n2025-01-01;1;a\n')).ids).toEqual(ids);
  });

  test('without a column of content says what to do', async () => {
    await expect(read('name,age\nAda,3\n', 't.csv')).rejects.toThrow(
      'has no column of content; its first row is "name,age"',
    );
  });
});

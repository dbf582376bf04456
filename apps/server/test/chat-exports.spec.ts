/** Exports of ChatGPT and Claude, from the file to a node. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let spaces = 0;
beforeAll(async () => {
  lab = await startNotesLab();
});
afterAll(() => lab.close());

function newSpace() {
  const space = `exports-${spaces++}`;
  const engram = (...argv: string[]) => lab.engram([...argv, '--space', space]);
  const write = (name: string, content: unknown) =>
    lab.write(
      `${space}/${name}`,
      typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content),
    );
  const importPath = async (name: string, ...flags: string[]) => {
    const { out, err, code } = await engram('import', `${lab.home}/${space}/${name}`, '--json', ...flags);
    return { ...JSON.parse(out), err, code };
  };
  return {
    space,
    engram,
    write,
    importPath,
    importing(content: unknown, ...flags: string[]) {
      write('conversations.json', content);
      return importPath('conversations.json', ...flags);
    },
    stored: () => lab.list(space),
    texts: async () => (await lab.list(space)).map(({ content }) => content),
  };
}

/** The id, the id of the parent, the text, and further fields. Requests have ids that begin with `q`. */
type Said = readonly [string, string | null, string, object?];

const startMs = Date.parse('2026-03-01T10:00:00Z');
const secondsAt = (minute: number) => startMs / 1_000 + 60 * minute + 0.25;
const isoAt = (minute: number) => new Date(secondsAt(minute) * 1_000).toISOString();

function chatGpt(said: readonly Said[], { id = 'c', title = '', minute = said.length, ...more } = {}) {
  const nodes = said.map(([own, parent, text, fields], at) => {
    const author = { role: own.startsWith('q') ? 'user' : 'assistant' };
    const content = { content_type: 'text', parts: [text] };
    return [own, { parent: parent ?? 'root', message: { author, create_time: secondsAt(at), content, ...fields } }];
  });
  return {
    title,
    create_time: secondsAt(0),
    update_time: secondsAt(minute),
    mapping: { root: { parent: null, message: null }, ...Object.fromEntries(nodes) },
    current_node: said.at(-1)?.[0],
    id,
    ...more,
  };
}

function claude(said: readonly Said[], { id = 'c', title = '', minute = said.length } = {}) {
  const messages = said.map(([uuid, parent, text, fields], at) => ({
    uuid,
    text,
    content: [{ type: 'text', text }],
    sender: uuid.startsWith('q') ? 'human' : 'assistant',
    created_at: isoAt(at),
    parent_message_uuid: parent ?? '00000000-0000-4000-8000-000000000000',
    ...fields,
  }));
  return { uuid: id, name: title, updated_at: isoAt(minute), account: { uuid: 'x' }, chat_messages: messages };
}

const glaze: Said[] = [
  ['q1', null, 'Why does my glaze crawl?'],
  ['a1', 'q1', 'It is too thick.'],
];
const first = 'User: Why does my glaze crawl?\n\nAssistant: It is too thick.';
const continued: Said[] = [...glaze, ['q2', 'a1', 'How thin?'], ['a2', 'q2', 'Like cream.']];
const second = 'User: How thin?\n\nAssistant: Like cream.';

describe.each([
  ['ChatGPT', chatGpt],
  ['Claude', claude],
])('an export of %s', (_product, chat) => {
  test('becomes exchanges with their times, and recall finds their words and the title', async () => {
    const { importing, stored, engram } = newSpace();
    expect(await importing([chat(continued, { title: 'Pottery' })])).toMatchObject({ stored: 2, code: 0 });
    expect(await stored()).toMatchObject([
      { content: `${first}\n\n(chat: Pottery)`, when: isoAt(0), metadata: { title: 'Pottery' } },
      { content: second, when: isoAt(2), metadata: { title: 'Pottery' } },
    ]);
    for (const cue of ['glaze', 'pottery']) expect((await engram('recall', cue, '--json')).out).toContain('too thick');
  });

  test('leaves out abandoned requests and answers', async () => {
    const { importing, texts } = newSpace();
    await importing([
      chat([['q0', null, 'Why does'], ['a0', 'q0', 'Go on.'], glaze[0], ['a9', 'q1', 'Dust.'], glaze[1]]),
    ]);
    expect(await texts()).toEqual([first]);
  });

  test('adds only what is new after a chat was continued and renamed', async () => {
    const { importing } = newSpace();
    await importing([chat(glaze, { title: 'New chat' })]);
    const result = await importing([chat(glaze, { id: 'other' }), chat(continued, { title: 'Pottery' })]);
    expect(result).toMatchObject({ stored: 2, already_stored: 1 });
    expect(result).not.toHaveProperty('replaced');
  });

  test('adds the exchanges of an edited request, and keeps the earlier ones', async () => {
    const { importing, texts } = newSpace();
    await importing([chat(continued)]);
    const edited = chat([...continued, ['q3', 'a1', 'Can I save it?'], ['a3', 'q3', 'Fire it again.']]);
    expect(await importing([edited])).toMatchObject({ stored: 1, already_stored: 1 });
    expect((await texts()).toSorted()).toEqual(['User: Can I save it?\n\nAssistant: Fire it again.', second, first]);
  });

  test('replaces an answer by the one that the user has asked for since, but not by an earlier one', async () => {
    const { importing, texts } = newSpace();
    const long: Said[] = [glaze[0], ['a0', 'q1', 'Dust. '.repeat(2_000)]];
    await importing([chat(long)]);
    expect(await importing([chat([...long, glaze[1]])])).toMatchObject({ stored: 1, replaced: 2 });
    expect(await importing([chat(long)])).toMatchObject({ stored: 0 });
    expect(await texts()).toEqual([first]);
  });

  test('gets a note for a message of an unknown role, and none for one of the system', async () => {
    const { importing, texts } = newSpace();
    const from = (role: string) => [chat([...glaze, ['b', 'a1', 'Be kind', { author: { role }, sender: role }]])];
    expect((await importing(from('System'))).notes.join()).not.toContain('role');
    expect((await importing(from('critic'))).notes.join()).toContain('role is not known');
    expect(await texts()).toEqual([first]);
  });

  test('that has a chat twice leaves its later reading', async () => {
    const { importing, texts } = newSpace();
    await importing([chat(glaze.slice(0, 1)), chat(glaze, { id: 'other' }), chat(glaze)]);
    expect(await texts()).toEqual([first, first]);
  });

  test('does not bring back a forgotten exchange', async () => {
    const { importing, stored, engram, texts } = newSpace();
    await importing([chat(glaze, { title: 'New chat' })]);
    await engram('forget', (await stored())[0].id);
    expect(await importing([chat(continued, { title: 'Pottery' })])).toMatchObject({ stored: 1, forgotten: 1 });
    expect(await texts()).toEqual([second]);
  });

  test('keeps what is stored of a chat that has lost its texts', async () => {
    const { importing, texts } = newSpace();
    await importing([chat(glaze)]);
    await importing([
      chat(
        glaze.map(([id, parent]) => [id, parent, '']),
        { minute: 9 },
      ),
    ]);
    expect(await texts()).toEqual([first]);
  });

  test('that is cut off stores its complete chats and fails, and the whole file adds the rest', async () => {
    const { importing } = newSpace();
    const whole = JSON.stringify([chat(glaze), chat(glaze, { id: 'other' })]);
    const err = expect.stringMatching(/^conversation 2: is cut off/);
    expect(await importing(whole.slice(0, -40))).toMatchObject({ stored: 1, failed: 1, code: 1, err });
    expect(await importing(whole)).toMatchObject({ stored: 1, already_stored: 1, code: 0 });
  });

  test('that is damaged near its start stores its intact chats, and names the bytes that it left out', async () => {
    const { importing, texts } = newSpace();
    const [one, two, three] = ['1', '2', '3'].map((id) => JSON.stringify(chat(glaze, { id })));
    const err = expect.stringContaining(`conversation 1: is damaged, so bytes 1 to ${one.length + 1} were left out`);
    expect(await importing(`[${one.slice(1)},${two},${three}]`)).toMatchObject({ stored: 2, code: 1, err });
    expect(await texts()).toEqual([first, first]);
  });

  test.each([
    ['a byte that is no UTF-8', 'conversations.json', Buffer.of(0xe4)],
    ['zeros', 'conversations.json', Buffer.alloc(4_096)],
    ['other bytes', '.', Buffer.from(Array.from({ length: 512 }, (_, at) => (at * 37) % 256))],
  ])('loses only the chat that has %s', async (_name, path, damage) => {
    const { write, importPath, texts } = newSpace();
    const long = chat([glaze[0], ['a1', 'q1', 'Dust. '.repeat(900)]], { id: 'long' });
    const bytes = Buffer.from(`\uFEFF${JSON.stringify([chat(glaze), long, chat(glaze, { id: 'other' })])}`);
    damage.copy(bytes, bytes.indexOf('Dust.'));
    write('conversations.json', bytes);
    const err = expect.stringContaining('conversation 2: is damaged, so bytes');
    expect(await importPath(path)).toMatchObject({ stored: 2, failed: 1, code: 1, err });
    expect(await texts()).toEqual([first, first]);
  });

  test('in another encoding is not damaged', async () => {
    const { write, engram, importing, space, texts } = newSpace();
    const json = JSON.stringify([chat([['q1', null, 'Grüße']])]);
    write('conversations.json', Buffer.from(json, 'utf16le'));
    expect((await engram('import', `${lab.home}/${space}/conversations.json`)).err).toContain('--encoding utf-16le');
    expect(await importing(Buffer.from(`\uFEFF${json}`, 'utf16le'))).toMatchObject({ stored: 1, code: 0 });
    expect(await importing(Buffer.from(json, 'latin1'), '--encoding', 'windows-1252')).toMatchObject({ code: 0 });
    expect(await texts()).toEqual(['User: Grüße']);
  });

  test('does not bring back the words of a forgotten part in a longer reading', async () => {
    const { importing, stored, engram, texts } = newSpace();
    const answered = (answer: string) => [chat([glaze[0], ['a1', 'q1', answer]])];
    const filler = 'Dust. '.repeat(1_400);
    await importing(answered(`${filler}Pelican.`));
    await engram('forget', (await stored()).find(({ content }) => content.includes('Pelican')).id);
    const longer = answered(`${filler}${filler}Pelican.`);
    expect((await importing(longer)).notes.join()).toContain('--restore');
    expect((await texts()).join()).not.toContain('Pelican');
    await importing(longer, '--restore');
    expect((await texts()).join()).toContain('Pelican');
  });

  test('adds the text that a stored exchange lacks, but not to a forgotten one', async () => {
    const { importing, stored, engram, texts } = newSpace();
    await importing([chat(continued.map(([id, parent, text]) => [id, parent, id.startsWith('q') ? text : '']))]);
    await engram('forget', (await stored())[0].id);
    const whole = [chat(continued.with(1, ['a1', 'q1', 'Dust. '.repeat(3_000)]))];
    expect(await importing(whole)).toMatchObject({ stored: 1, replaced: 1, forgotten: 3 });
    expect(await texts()).toEqual([second]);
  });

  test('is found below notes, and its other files are named', async () => {
    const { write, importPath, texts } = newSpace();
    write('portal/chats/1/conversations.json', [chat(glaze)]);
    write('portal/chats/1/memories.json', [{ conversations_memory: 'Runs a pottery.' }]);
    write('portal/files/README.md', 'An upload.\n');
    expect(await importPath('portal', '--sync')).toMatchObject({ stored: 1 });
    const { notes } = await importPath('portal');
    expect(notes).toContain('files that are no chats were left out: chats/1/memories.json');
    expect(await texts()).toEqual(expect.arrayContaining([first, expect.stringContaining('An upload.')]));
  });

  test('is the same as lines, as one chat, and in a document', async () => {
    const { importing } = newSpace();
    const one = chat(glaze);
    await importing(JSON.stringify([one], null, 2));
    for (const content of [`${JSON.stringify(one)}\n${JSON.stringify(chat([]))}\n`, one, { conversations: [one] }])
      expect(await importing(content)).toMatchObject({ stored: 0, already_stored: 1, failed: 0 });
  });

  test('points out the rows that release 0.7.0 has made of it, and leaves them', async () => {
    const { importing, stored } = newSpace();
    const content = [chat(glaze, { title: 'Pottery' })];
    const pointer = expect.stringContaining('engram list --match');
    expect((await importing(content)).notes).not.toContainEqual(pointer);
    const rows = await importing(content, '--from', 'engram');
    expect((await importing(content)).notes).toContainEqual(pointer);
    expect(await stored()).toHaveLength(1 + rows.stored);
  });
});

describe('ChatGPT', () => {
  const chain = (...messages: [string, string, object?][]): Said[] =>
    messages.map(([id, text, fields], at) => [id, messages[at - 1]?.[0] ?? null, text, fields]);

  test('follows the current node, also to an older branch, and else the newest leaf', async () => {
    const said: Said[] = [...glaze, ['a2', 'q1', 'Dust.', { create_time: 1_000_000_000 }]];
    const { importing, texts } = newSpace();
    await importing([chatGpt(said, { current_node: null })]);
    expect(await texts()).toEqual([first]);
    await importing([chatGpt(said, { current_node: 'a2' })]);
    expect(await texts()).toEqual([first.replace('It is too thick.', 'Dust.')]);
  });

  test('has hidden, system and tool messages, which are left out', async () => {
    const { importing, texts } = newSpace();
    const said = chain(
      ['system', 'Be kind', { author: { role: 'system' } }],
      ['q0', 'Profile', { content: { content_type: 'user_editable_context', parts: ['Profile'] } }],
      ['q1', 'Why does my glaze crawl?', { create_time: null }],
      ['q2', 'Uploaded', { metadata: { is_visually_hidden_from_conversation: true } }],
      ['thought', 'Hmm', { content: { content_type: 'reasoning_recap', text: 'Hmm' } }],
      ['aside', 'I will look', { channel: 'commentary' }],
      ['call', 'search', { recipient: 'web' }],
      ['result', 'Ten pages', { author: { role: 'tool' } }],
      ['a1', 'It is too thick.', { recipient: 'all', channel: 'final' }],
    );
    await importing([chatGpt(said)]);
    expect(await texts()).toEqual([first]);
  });

  test('has speech, images, answers in two messages, and markers', async () => {
    const { importing, texts } = newSpace();
    const parts = [{ content_type: 'image_asset_pointer' }, { content_type: 'audio_transcription', text: 'Who?' }];
    const said = chain(
      ['q1', '', { content: { content_type: 'multimodal_text', parts } }],
      ['a1', 'By \uE200entity\uE202["people","Lucie Rie",0]\uE201.\uE200cite\uE202turn0search1\uE201'],
      ['a2', 'See \uE200url\uE202this\uE202https://kiln.example\uE201【3†source】 \ud83d'],
    );
    await importing([chatGpt(said)]);
    expect(await texts()).toEqual(['User: Who?\n\nAssistant: By Lucie Rie.\n\nSee this (https://kiln.example) \uFFFD']);
  });

  describe('a branch in a new chat', () => {
    const from = (source: string, [id, parent, text]: Said): Said => [
      id,
      parent,
      text,
      { metadata: { branching_from_conversation_id: source } },
    ];
    const source = chatGpt(glaze, { id: 'source' });
    const branch = chatGpt(continued.with(1, from('source', glaze[1])), { id: 'branch' });
    /** Release 0.8.0 read a branch like any chat. */
    const unmarked = chatGpt(continued, { id: 'branch' });
    /** It has no mark, but was begun after its first answer. */
    const later = { ...unmarked, create_time: secondsAt(2) };

    test.each([
      [[[later, source]]],
      [[[source, later]]],
      [[[source], [later, source]]],
      [[[later], [later, source]]],
      [[[branch, source]]],
      [[[source, branch]]],
      [[[branch], [source]]],
      [[[source], [branch]]],
      [
        [
          [unmarked, source],
          [branch, source],
        ],
      ],
      [[[chatGpt([glaze[0], from('branch', glaze[1])], { id: 'twig' }), branch, source]]],
    ])('stores each message once, which stays forgotten (%#)', async (exports) => {
      const { importing, stored, engram, texts } = newSpace();
      for (const chats of exports) await importing(chats);
      expect((await texts()).toSorted()).toEqual([second, first]);
      await engram('forget', (await stored()).find(({ content }) => content === first).id);
      expect(await importing([branch, ...exports.at(-1)])).toMatchObject({ stored: 0 });
      expect(await texts()).toEqual([second]);
    });

    test.each([
      ['as it was', source],
      ['with an edited request', chatGpt([...glaze, ['q9', null, 'Why?']], { id: 'source' })],
    ])('without a mark brings back nothing that was forgotten of the first chat, %s', async (_name, now) => {
      const { importing, stored, engram, texts } = newSpace();
      await importing([source]);
      await engram('forget', (await stored())[0].id);
      await importing([later, now]);
      expect(await texts()).toContain(second);
      expect(await texts()).not.toContain(first);
    });

    test('is none if another chat only has the same ids and words, at another time', async () => {
      const { importing } = newSpace();
      const other = chatGpt([[...glaze[0], { create_time: secondsAt(-9) }], glaze[1]], { id: 'other' });
      expect(await importing([later, other])).toMatchObject({ stored: 3 });
    });

    test('does not bring back a copy that was forgotten under its own id', async () => {
      const { importing, stored, engram, texts } = newSpace();
      await importing([unmarked]);
      await engram('forget', (await stored())[0].id);
      expect(await importing([branch])).toMatchObject({ stored: 0, forgotten: 1 });
      expect(await importing([branch], '--restore')).toMatchObject({ stored: 1 });
      expect((await texts()).toSorted()).toEqual([second, first]);
    });

    test('keeps an answer that the first chat has replaced, once for all branches', async () => {
      const { importing, texts } = newSpace();
      const sibling = chatGpt([glaze[0], from('source', glaze[1])], { id: 'sibling' });
      const chats = [branch, sibling, chatGpt([...glaze, ['a9', 'q1', 'Dust.']], { id: 'source' })];
      await importing(chats);
      expect((await texts()).toSorted()).toEqual([second, first.replace('It is too thick.', 'Dust.'), first]);
      expect(await importing(chats)).toMatchObject({ stored: 0, already_stored: 4 });
    });
  });

  test('has a canvas, which each answer shows as it was after its edits', async () => {
    const { importing, texts } = newSpace();
    const call = (id: string, name: string, input: object): [string, string, object] => [
      id,
      JSON.stringify(input),
      { recipient: `canmore.${name}_textdoc` },
    ];
    const edit = (id: string, pattern: string, replacement: string, multiple = false) =>
      call(id, 'update', { updates: [{ pattern, replacement, multiple }] });
    const reply = (id: string, canvas: string): [string, string, object] => [
      id,
      'Written',
      { author: { role: 'tool' }, metadata: { canvas: { textdoc_id: canvas } } },
    ];
    const said = chain(
      ['q1', 'Draft it'],
      call('c1', 'create', { name: 'Notice', content: 'I leave in May.\nMay I?' }),
      reply('r1', 'notice'),
      call('c2', 'create', { name: 'List', content: 'Keys' }),
      edit('e1', '.*', 'Keys, $1\\nLamps', true),
      ['q2', 'Later'],
      edit('e2', '(?i)in (may)', 'after \\1'),
      reply('r2', 'notice'),
      ['q3', 'Kinder'],
      edit('e3', 'May', 'June', true),
      edit('e4', '(?P<x>I)', 'With thanks'),
    );
    expect((await importing([chatGpt(said)])).notes.join()).toContain('an edit did not fit');
    expect(await texts()).toEqual([
      'User: Draft it\n\nAssistant: Notice:\nI leave in May.\nMay I?\n\nList:\nKeys, $1\nLamps',
      'User: Later\n\nAssistant: Notice:\nI leave after May.\nMay I?',
      'User: Kinder\n\nAssistant: Notice:\nI leave after June.\nJune I?\n\nWith thanks',
    ]);
  });

  test('gives up on an edit whose pattern does not end, and keeps its text @slow', async () => {
    const { importing, texts } = newSpace();
    const said = chain(
      ['c', JSON.stringify({ content: 'a'.repeat(80) }), { recipient: 'canmore.create_textdoc' }],
      [
        'e',
        JSON.stringify({ updates: [{ pattern: '(a+)+b', replacement: 'New' }] }),
        { recipient: 'canmore.update_textdoc' },
      ],
    );
    await importing([chatGpt(said)]);
    expect(await texts()).toEqual([`Assistant: ${'a'.repeat(80)}\n\nNew`]);
  });

  test('gets one note for all content of unknown kinds', async () => {
    const { importing } = newSpace();
    const said = chain(
      ['q1', 'Rain?'],
      ['a1', '\uE200forecast\uE202turn0forecast0\uE201 \uE200genui\uE202{"clock":{}}\uE201'],
    );
    const { notes } = await importing([chatGpt(said), chatGpt(said, { id: 'other' })]);
    expect(notes.filter((note: string) => note.includes('unknown'))).toEqual([
      'content of an unknown kind was left out, apart from any plain text: forecast, genui clock (first in conversation 1)',
    ]);
  });

  test.each([
    ['an id', { id: 'c' }, 'turn.0f852b57f67128e1.000000.0941b034-0000'],
    ['none', { id: null }, 'turn.f6eec52aa8e30a5a.000000.0941b034-0000'],
  ])('gives a chat with %s the ids of release 0.8.0', async (_name, more, id) => {
    const { importing, stored } = newSpace();
    await importing([
      chatGpt(chain(['c', '{"content":"Keys"}', { recipient: 'canmore.create_textdoc' }], ['q1', 'Why?']), more),
    ]);
    expect(await stored()).toMatchObject([{ id }]);
  });

  test('loses only the chat that is damaged', async () => {
    const { importing } = newSpace();
    const circle = chatGpt([['q1', 'a1', 'Why?'], glaze[1]], { id: 'circle' });
    const whole = JSON.stringify([{ colour: 1 }, { create_time: 1 }, chatGpt(glaze), { bad: 1 }, circle]);
    expect(await importing(whole.replace('"bad":', 'bad:'))).toMatchObject({ stored: 2, failed: 2 });
  });

  test('masks secrets, also in the title', async () => {
    const { importing, stored } = newSpace();
    const token = `ghp_${'a1B2c3'.repeat(6)}`;
    await importing([chatGpt([['q1', null, `Is ${token} valid?`]], { title: token })]);
    expect(await stored()).toMatchObject([{ content: 'User: Is [secret] valid?\n\n(chat: [secret])' }]);
    expect(JSON.stringify(await stored())).not.toContain(token);
  });

  test('is read from its folder, without the files that the user has uploaded', async () => {
    const { write, importPath } = newSpace();
    write('export/conversations-000.json', [chatGpt(glaze)]);
    write('export/conversations-001.json', [chatGpt(continued, { id: 'other' })]);
    write('export/shared_conversations.json', [{ title: 'Shared' }]);
    write('export/file-1.jsonl', 'a,b\n');
    expect(await importPath('.')).toMatchObject({ stored: 3, failed: 0 });
    write('export/chat.html', '<html>');
    write('export/file-2.md', '- An upload\n');
    write('export/conversations-002.json', '');
    const err = expect.stringContaining('conversations-002.json, conversation 1: is cut off');
    expect(await importPath('export')).toMatchObject({ stored: 0, already_stored: 3, failed: 1, err });
  });

  test('among notes is named, and the notes are imported', async () => {
    const { write, importPath } = newSpace();
    write('conversations.json', [chatGpt(glaze)]);
    write('notes.md', '- Ask Noor first\n');
    const notes = [expect.stringContaining('left out (conversations.json)')];
    expect(await importPath('.')).toMatchObject({ stored: 1, notes });
  });

  test('in a project that opts out is not seen elsewhere', async () => {
    const { space, importing } = newSpace();
    lab.repository(space, 'git@git.example:acme/kiln');
    lab.repository('shop', 'git@git.example:acme/shop');
    await importing([chatGpt(glaze)]);
    expect(await (await lab.agent(space, 'shop')).texts('glaze')).toEqual([first]);
    const env = { CLAUDE_PROJECT_DIR: `${lab.home}/${space}` };
    await lab.engram(['projects', 'opt-out', '--space', space], { env, directory: `${lab.home}/${space}` });
    expect(await (await lab.agent(space, 'shop')).texts('glaze')).toEqual([]);
  });
});

describe('Claude', () => {
  const placeholder = '```\nThis block is not supported on your current device yet.\n```';

  test('has attachments, which are kept, and thinking and tools, which are not', async () => {
    const { importing, texts } = newSpace();
    const attachments = [
      { file_name: '', extracted_content: 'Silica 30' },
      { file_name: 'log.txt', extracted_content: 'Cone 6' },
    ];
    const content = [
      { type: 'thinking', thinking: 'Hmm' },
      { type: 'text', text: 'Too much.' },
      { type: 'tool_result', text: 'Ten pages' },
    ];
    const said: Said[] = [
      ['q1', null, '', { content: [], attachments }],
      ['a1', 'q1', `Hmm Too much. ${placeholder}`, { content }],
      ['q2', 'a1', '', { content: [{ type: 'tool_result' }] }],
      ['a2', 'q2', 'Use 20.'],
    ];
    await importing([claude(said)]);
    expect(await texts()).toEqual(['User: Silica 30\n\nlog.txt:\nCone 6\n\nAssistant: Too much.\n\nUse 20.']);
  });

  test('has older exports without blocks and parents', async () => {
    const { importing, texts } = newSpace();
    const older = { content: undefined, parent_message_uuid: undefined };
    await importing([
      claude(continued.map(([id, , text]) => [id, null, id === 'a2' ? placeholder + text : text, older])),
    ]);
    expect(await texts()).toEqual([first, second]);
  });
});

test.each([
  { content: 'Pottery', metadata: chatGpt(glaze) },
  { content: 'Pottery', ...claude([]) },
  { title: 'Pottery', mapping: { colour: 'blue' } },
  { title: 'Pottery', chat_messages: [{ sender: 'bo' }] },
])('a record that only has the keys of an export is no chat (%#)', async (record) => {
  const { importing, texts } = newSpace();
  await importing([record]);
  expect(await texts()).toEqual(['Pottery']);
});

test('a zip archive gets the hint to unpack it', async () => {
  const { engram, write, space } = newSpace();
  write('export.zip', 'PK\x03\x04\0\0conversations-000.json xl/');
  expect((await engram('import', `${lab.home}/${space}/export.zip`)).err).toMatch(/zip archive.*import its folder/s);
});

/** Every visible text of a chat is stored, or the report names what was left out. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { cases } from '../../../tools/testing/test-tier.js';
import { openInput } from './input.js';
import { parseJson } from './json-values.js';

const home = realpathSync(mkdtempSync(join(tmpdir(), 'engram-chat-laws-')));
afterAll(() => rmSync(home, { recursive: true }));

/** Makes the words of one chat. Each is unique, and says what must become of it. */
class Words {
  readonly shown: string[] = [];
  readonly named: string[] = [];
  readonly hidden: string[] = [];
  #count = 0;
  readonly chat: number;

  constructor(chat: number) {
    this.chat = chat;
  }

  id = () => `w${this.chat}x${this.#count++}z`;
  show = () => this.#add(this.shown);
  name = () => this.#add(this.named);
  hide = () => this.#add(this.hidden);

  #add(list: string[]) {
    list.push(this.id());
    return list.at(-1);
  }
}

/** A kind of content, as the messages or blocks that carry it. */
type Kinds = Record<string, (words: Words) => object[]>;

const marker = (...values: unknown[]) =>
  `\uE200${values.map((value) => (typeof value === 'string' ? value : JSON.stringify(value))).join('\uE202')}\uE201`;
const gpt = (text: unknown, more = {}) => ({ content: { content_type: 'text', parts: [text] }, ...more });
const canvas = (call: string, input: object) => gpt(JSON.stringify(input), { recipient: `canmore.${call}_textdoc` });
const fromTool = (metadata: object) => gpt('', { author: { role: 'tool' }, channel: 'commentary', metadata });

const ofChatGpt: Kinds = {
  text: (w) => [gpt(`${w.show()} é {"😀"} ${marker('cite', w.hide())}`)],
  long: (w) => [gpt(`${w.show()} ${'Dust. '.repeat(1_500)}${w.show()}`)],
  speech: (w) => [gpt({ content_type: 'audio_transcription', text: w.show() })],
  formula: (w) => [gpt(marker('genui', { math_block_widget_v2: { content: w.show() } }))],
  products: (w) => [gpt(marker('products', { selections: [['turn0product1', w.show()]], tags: [w.show()] }))],
  names: (w) => [gpt(marker('entity', ['city', w.show()]) + marker('product_entity', ['turn0product1', w.show()]))],
  links: (w) => ['video', 'navlist', 'url'].map((kind) => gpt(marker(kind, w.show(), 'turn0news1'))),
  report: (w) => [
    fromTool({ chatgpt_sdk: { widget_state: JSON.stringify({ report_message: gpt(w.show(), { id: w.id() }) }) } }),
  ],
  canvas: (w) => {
    const old = w.hide();
    return [
      canvas('create', { name: w.show(), content: `${w.show()} ${old}` }),
      canvas('update', { updates: [{ pattern: old, replacement: w.show() }] }),
      canvas('comment', { comments: [{ pattern: '.', comment: w.show() }] }),
    ];
  },
  strayEdit: (w) => [canvas('update', { updates: [{ pattern: '(', replacement: w.show() }] })],
  thinking: (w) => [gpt(w.hide(), { channel: 'analysis' })],
  tool: (w) => [gpt(w.hide(), { recipient: w.name() })],
  unknownMarker: (w) => [gpt(marker(w.name(), w.hide()))],
  unknownWidget: (w) => [gpt(marker('genui', { [w.name()]: { rows: [w.hide()] } }))],
  unknownContent: (w) => [{ content: { content_type: w.name(), rows: [w.hide()] } }],
  unknownPart: (w) => [gpt({ content_type: w.name(), rows: [w.hide()] })],
};

const text = (words: string) => ({ type: 'text', text: words });
const use = (name: string, input: object) => ({ type: 'tool_use', name, input });

const ofAnthropic: Kinds = {
  text: (w) => [text(`${w.show()} é {"😀"} \ud83d`)],
  long: (w) => [text(`${w.show()} ${'Dust. '.repeat(1_500)}${w.show()}`)],
  thinking: (w) => [{ type: 'thinking', thinking: w.hide() }],
  unknownBlock: (w) => [{ type: w.name(), rows: [w.hide()] }],
  unknownBlockWithText: (w) => [{ type: w.name(), text: w.show() }],
};

const ofClaude: Kinds = {
  ...ofAnthropic,
  draft: (w) => [use('message_compose_v1', { kind: w.hide(), variants: [{ subject: w.show(), body: w.show() }] })],
  card: (w) => [use('recipe_display_v0', { title: w.show(), steps: [{ id: w.hide(), content: w.show() }] })],
  artifact: (w) => {
    const [id, old] = [w.id(), w.hide()];
    return [
      use('artifacts', { command: 'create', id, title: w.show(), content: `${w.show()} ${old}` }),
      use('artifacts', { command: 'update', id, old_str: old, new_str: w.show() }),
    ];
  },
  file: (w) => {
    const [path, old] = [`/outputs/${w.show()}.md`, w.hide()];
    return [
      use('create_file', { path, file_text: `${w.show()} ${old}` }),
      use('str_replace', { path, old_str: old, new_str: w.show() }),
    ];
  },
  strayEdit: (w) => [use('artifacts', { command: 'update', id: w.id(), old_str: 'x', new_str: w.show() })],
  tool: (w) => [use(w.name(), { query: w.hide() }), { type: 'tool_result', content: [text(w.hide())] }],
};

interface Turn {
  readonly kinds: readonly string[];
  /** An answer that the user has had written again. */
  readonly hasOtherBranch: boolean;
}

function chatGptChat(w: Words, turns: readonly Turn[]) {
  const mapping = {};
  const add = (parent: string | null, role: string, message: object) => {
    const id = w.id();
    mapping[id] = { id, parent, message: { author: { role }, ...message } };
    return id;
  };
  let last = null;
  for (const { kinds, hasOtherBranch } of turns) {
    last = add(last, 'user', gpt(w.show()));
    if (hasOtherBranch) add(last, 'assistant', gpt(w.hide()));
    for (const message of kinds.flatMap((kind) => ofChatGpt[kind](w))) last = add(last, 'assistant', message);
  }
  return JSON.stringify({ title: w.show(), mapping, current_node: last, conversation_id: w.id() });
}

function claudeChat(w: Words, turns: readonly Turn[]) {
  const messages = [];
  const add = (parent: string, sender: string, content: object[], more = {}) => {
    messages.push({ uuid: w.id(), content, sender, parent_message_uuid: parent, ...more });
    return messages.at(-1).uuid;
  };
  let last = '00000000-0000-4000-8000-000000000000';
  for (const { kinds, hasOtherBranch } of turns) {
    last = add(last, 'human', [text(w.show())], { attachments: [{ extracted_content: w.show() }] });
    if (hasOtherBranch) add(last, 'assistant', [text(w.hide())]);
    last = add(
      last,
      'assistant',
      kinds.flatMap((kind) => ofClaude[kind](w)),
    );
  }
  return JSON.stringify({ uuid: w.id(), name: w.show(), chat_messages: messages });
}

/** Each block is a record. A branch is a subagent here. */
function claudeCodeChat(w: Words, turns: readonly Turn[]) {
  const record = (type: string, message: object, more = {}) =>
    JSON.stringify({ parentUuid: null, type, message, uuid: w.id(), ...more });
  const lines = turns.flatMap(({ kinds, hasOtherBranch }) => {
    const id = w.id();
    return [
      record('user', {
        content: `${w.show()} <bash-input> ${w.show()}\n<system-reminder>${w.hide()}</system-reminder>`,
      }),
      record('assistant', { id: w.id(), content: [text(w.hide()), use('Bash', { command: w.hide() })] }),
      record('user', { content: [{ type: 'tool_result', content: w.hide() }, text(w.show())] }),
      ...(hasOtherBranch
        ? [record('user', { content: w.hide() }, { isSidechain: true }), record(w.name(), { content: w.hide() })]
        : []),
      ...kinds.flatMap((kind) => ofAnthropic[kind](w)).map((block) => record('assistant', { id, content: [block] })),
    ];
  });
  return lines.join('\n');
}

const formats = [
  ['ChatGPT', ofChatGpt, chatGptChat, 'conversations.json'],
  ['Claude', ofClaude, claudeChat, 'conversations.json'],
  ['Claude Code', ofAnthropic, claudeCodeChat, 'session.jsonl'],
] as const;

function chatsOf(kinds: Kinds, write: typeof claudeChat) {
  const turn = fc.record({
    kinds: fc.array(fc.constantFrom(...Object.keys(kinds)), { maxLength: 4 }),
    hasOtherBranch: fc.boolean(),
  });
  return fc.array(fc.array(turn, { minLength: 1, maxLength: 3 }), { minLength: 2, maxLength: 4 }).map((chats) =>
    chats.map((turns, at) => {
      const words = new Words(at);
      return { words, json: write(words, turns) };
    }),
  );
}

function contentOf(file: string, chats: readonly { json: string }[]) {
  const texts = chats.map(({ json }) => json);
  return Buffer.from(file.endsWith('.jsonl') ? `${texts.join('\n')}\n` : `[${texts.join(',')}]`);
}

async function read(files: Record<string, Buffer | string>, given: string, from?: 'transcript') {
  const root = mkdtempSync(join(home, 'run-'));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), content);
  }
  const input = await openInput({ env: { HOME: home, USERPROFILE: home } }, join(root, given), { from });
  const entries = [...(await Array.fromAsync(input.entries)), ...(await Array.fromAsync(input.chats ?? []))];
  const of = (kind: string) => entries.filter((entry) => entry.kind === kind);
  return {
    rows: of('draft'),
    failures: of('failure'),
    stored: of('exchange')
      .flatMap(({ parts }) => parts.map(({ content }) => content))
      .join('\n'),
    report: JSON.stringify(of('remark').map(({ name, place, text: note }) => [name ?? place, note])).replaceAll(
      '\\\\',
      '/',
    ),
    notes: input.trees.flatMap((tree) => tree.files.map(({ name }) => name)),
  };
}

const folder = fc.constantFrom('.', 'export', 'portal/activity/chats');
const otherFiles = fc.subarray(['memories.json', 'chat.html', 'file-1.png', 'uploads/plan.md', 'uploads/list.txt']);

test.each(formats)('what the user saw of %s is stored or named, in any folder', (_name, kinds, write, file) =>
  fc.assert(
    fc.asyncProperty(chatsOf(kinds, write), folder, otherFiles, async (chats, within, others) => {
      const files = Object.fromEntries(others.map((name) => [join(within, name), 'Other words.\n']));
      files[join(within, file)] = contentOf(file, chats);
      const { stored, report, failures, notes } = await read(
        files,
        '.',
        file.endsWith('.jsonl') ? 'transcript' : undefined,
      );
      expect(failures).toEqual([]);
      for (const { words } of chats) {
        expect(words.shown.filter((word) => !stored.includes(word))).toEqual([]);
        expect(words.named.filter((word) => !report.includes(word))).toEqual([]);
        expect(words.hidden.filter((word) => stored.includes(word))).toEqual([]);
      }
      expect(stored).not.toMatch(/[\uE200-\uE206]|turn0|\p{Surrogate}/u);
      expect(others.filter((name) => !`${report}${notes}`.includes(name))).toEqual([]);
    }),
    { numRuns: cases(100) },
  ),
);

const damages = {
  zeros: (bytes: Buffer, at: number, length: number) =>
    Buffer.from(bytes).fill(0, at, Math.min(bytes.length, at + length)),
  cut: (bytes: Buffer, at: number) => bytes.subarray(0, Math.max(at, 400)),
  lostMark: (bytes: Buffer, at: number) => {
    const mark = at + bytes.toString('latin1', at).search(/(?<!\\)["{}[\]]|$/);
    return Buffer.concat([bytes.subarray(0, mark), bytes.subarray(mark + 1)]);
  },
  extraBrace: (bytes: Buffer, at: number) => {
    const mark = bytes.indexOf('},', at) + 1;
    return Buffer.concat([bytes.subarray(0, mark), Buffer.from('}'), bytes.subarray(mark)]);
  },
};
const damage = fc.tuple(
  fc.constantFrom(...Object.keys(damages)),
  fc.oneof(fc.nat(200), fc.nat()),
  fc.integer({ min: 1, max: 600 }),
);

test.each(formats)(
  'a damaged file of %s gives its intact chats and no junk, and reports each loss',
  (_name, kinds, write, file) =>
    fc.assert(
      fc.asyncProperty(chatsOf(kinds, write), damage, async (chats, [kind, at, length]) => {
        const whole = contentOf(file, chats);
        const bytes = damages[kind](whole, at % whole.length, length);
        // A mark that a text has lost is a typing error.
        fc.pre(parseJson(String(bytes)) instanceof SyntaxError);
        const result = await read({ [file]: bytes }, file).catch((error) => error);
        if (result instanceof Error && file.endsWith('.jsonl'))
          return void expect(result.message).toMatch(/binary data|UTF-8|UTF-32/);
        if (result instanceof Error) throw result;
        const { stored, rows, failures, report } = result;
        expect(rows).toEqual([]);
        const isReported = failures.length > 0 || report.includes('unfinished last line');
        for (const { words, json } of chats) {
          const lost = words.shown.filter((word) => !stored.includes(word));
          const isIntact = file.endsWith('.jsonl') ? `\n${bytes}`.includes(`\n${json}\n`) : bytes.includes(json);
          // JSON Lines that end between two lines look like a shorter session.
          const looksWhole = kind === 'cut' && file.endsWith('.jsonl');
          if (isIntact) expect(lost).toEqual([]);
          else if (!isReported) expect(lost.filter((word) => !looksWhole || bytes.includes(word))).toEqual([]);
        }
      }),
      { numRuns: cases(200) },
    ),
);

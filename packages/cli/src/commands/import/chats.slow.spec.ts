/** Transcripts, from the file to a node. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { httpNode } from '@engram/api/test/http-node';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

const home = realpathSync(mkdtempSync(join(tmpdir(), 'engram-chats-')));
let node: Awaited<ReturnType<typeof httpNode>>;
let url: string;
beforeAll(async () => {
  node = await httpNode();
  url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  mkdirSync(join(home, 'kiln/.git'), { recursive: true });
});
afterAll(() => node.close().then(() => rmSync(home, { recursive: true })));

const said = (text: string) => [{ type: 'text', text }];
const user = (content: unknown, more = {}) => ({ type: 'user', message: { role: 'user', content }, ...more });
const agent = (text: string) => ({ type: 'assistant', message: { role: 'assistant', content: said(text) } });
const call = { type: 'assistant', message: { role: 'assistant', content: [{ type: 'tool_use', input: {} }] } };
const result = (content: string, more = {}) => ({ type: 'tool_result', content, ...more });
const queue = (operation: string, content?: string) => ({ type: 'queue-operation', operation, content });
const queued = (prompt: unknown, more = {}) => ({
  type: 'attachment',
  attachment: { type: 'queued_command', prompt, ...more },
});
const lines = (records: readonly unknown[]) => records.map((record) => `${JSON.stringify(record)}\n`).join('');
const session = (records: readonly object[], name = 'u') =>
  lines(
    records.map((record, at) => ({
      ...{ parentUuid: null, cwd: join(home, 'kiln'), uuid: name + at, timestamp: `2026-03-01T10:00:${10 + at}.500Z` },
      ...record,
    })),
  );

let spaces = 0;

function newChats() {
  const space = `chats-${spaces++}`;
  const engram = (...argv: string[]) => run([...argv, '--space', space, '--url', url], { env: { HOME: home } });
  const write = (name: string, text: string) => {
    mkdirSync(dirname(join(home, space, name)), { recursive: true });
    writeFileSync(join(home, space, name), text);
  };
  const importPath = async (name: string, ...flags: string[]) =>
    JSON.parse((await engram('import', join(home, space, name), '--json', ...flags)).out);
  const list = async () =>
    (await (await fetch(`${url}/api/v1/memory?space=${space}&limit=1000`)).json()) as { id: string; content: string }[];
  return {
    engram,
    write,
    importPath,
    list,
    imported: (text: string, ...flags: string[]) => (write('chat.jsonl', text), importPath('chat.jsonl', ...flags)),
    texts: async () => (await list()).map(({ content }) => content.replaceAll('\n\n', ' | ')),
  };
}

async function textsOf(...records: object[]) {
  const { imported, texts } = newChats();
  expect(await imported(session(records))).toMatchObject({ failed: 0 });
  return texts();
}

describe('an exchange', () => {
  test('is a request with its outcome, at its time and in its project', async () => {
    const { imported, list } = newChats();
    await imported(
      session([
        user('Which port?<system-reminder>hidden</system-reminder>'),
        agent('Let me look.'),
        call,
        user([result('TOKEN=1')]),
        ...['isSidechain', 'isMeta', 'isCompactSummary'].map((flag) => user(flag, { [flag]: true })),
        agent('Now the other file.'),
        agent('6544'),
        user('Change it'),
        agent('I will.'),
        call,
        user('[Request interrupted by user]'),
      ]),
    );
    expect(await list()).toMatchObject([
      {
        content: 'User: Which port?\n\nAssistant: 6544',
        when: '2026-03-01T10:00:10.500Z',
        metadata: { engram_project_name: 'kiln' },
      },
      { content: 'User: Change it' },
    ]);
  });

  test('has what the user typed in the middle of the turn, once, and no notices', async () => {
    const refused = "The user doesn't want to proceed with this tool use. To tell you how to proceed, the user said:\n";
    const notice = '<task-notification>done</task-notification>\nRead the output file';
    expect(
      await textsOf(
        user('Migrate'),
        ...[queue('enqueue', 'draft'), queue('popAll', 'draft')],
        ...[queue('enqueue', 'one'), queue('enqueue', notice), queue('remove'), queue('remove')],
        ...[queue('enqueue', 'two'), queue('remove', 'two'), queued(said('two'))],
        queued('three', { origin: { kind: 'human' } }),
        queued('of an agent', { origin: { kind: 'peer' } }),
        queued('of a task', { commandMode: 'task-notification' }),
        user([result(`${refused}four`, { is_error: true }), result(`${refused}in a file`)]),
        user([result('ok'), ...said('five')], { toolUseResult: {} }),
        user([result('Answered')], { toolUseResult: { answers: { 'Which queue?': 'six' } } }),
        queue('enqueue', 'next'),
        agent('Done.'),
        ...[queue('dequeue'), user('next')],
      ),
    ).toEqual([
      'User: Migrate | User: one | User: two | User: three | User: four | User: five | Assistant: Which queue? | User: six | Assistant: Done.',
      'User: next',
    ]);
  });

  test('has a command as it was typed, unless it only steers the client', async () => {
    const command = (name: string, args = '') =>
      user(
        `<command-message>x</command-message><command-name>${name}</command-name><command-args>${args}</command-args>`,
      );
    expect(
      await textsOf(
        ...[command('/clear'), user('<local-command-stdout>x</local-command-stdout>')],
        ...[command('/review'), agent('Fine.'), command('/fix', 'the rounding'), user('<bash-input>pwd</bash-input>')],
      ),
    ).toEqual(['User: /review | Assistant: Fine.', 'User: /fix the rounding', 'User: ! pwd']);
  });

  test('keeps an explanation before a last call, and an answer before a notice', async () => {
    const explanation = 'The index was missing. '.repeat(30).trim();
    const notice = user('<task-notification>done</task-notification>');
    expect(await textsOf(user('Why?'), agent(explanation), call, agent('Fixed.'), notice, agent('Green.'))).toEqual([
      `User: Why? | Assistant: ${explanation} | Assistant: Fixed. | Assistant: Green.`,
    ]);
  });

  test('that is split has its request in each part', async () => {
    const texts = await textsOf(user('Why?'), agent('word '.repeat(2_000)));
    expect(texts.map((text) => text.slice(0, 19))).toEqual(['User: Why? | Assist', 'User: Why? | … word']);
  });

  test('of Cursor is the query without its attachments, as JSON Lines and as text', async () => {
    const query =
      '<timestamp>Friday, May 8, 2026, 4:16 PM (UTC+5:30)</timestamp>\n<files>x</files>\n<user_query>\nWhich port?\n</user_query>';
    const message = (role: string, text: string) => ({ role, message: { content: said(text) } });
    for (const text of [
      lines([message('user', query), message('assistant', '6544\n\n[REDACTED]'), { type: 'turn_ended' }]),
      `user:\n${query}\n\nassistant:\n[Thinking] hm\n\nLooking.\n[Tool call] Shell\n[Tool result] Shell\nTOKEN=1\n\nassistant:\n6544\n`,
    ]) {
      const { imported, list } = newChats();
      await imported(text.replaceAll('\n', '\r\n'));
      expect(await list()).toMatchObject([
        { content: 'User: Which port?\n\nAssistant: 6544', when: '2026-05-08T10:46:00.000Z' },
      ]);
    }
  });
});

test('a session of Codex fails, and says what it is', async () => {
  const { imported } = newChats();
  const codex = lines([
    { type: 'session_meta', payload: { id: 's' } },
    { type: 'response_item', payload: { role: 'user' } },
  ]);
  expect(await imported(codex, '--from', 'transcript')).toMatchObject({ stored: 0, failed: 1 });
});

describe('a transcript that grows', () => {
  const records = [
    user('Why?'),
    agent('Hm.'),
    call,
    queued('Hurry'),
    agent('An index.'),
    user('Thanks'),
    agent('Sure.'),
  ];

  test('leaves only its last reading, also after an older copy', async () => {
    const { imported, texts } = newChats();
    for (const length of [1, 2, 3, 4, 5, 6, 7, 2, 6]) {
      const text = session(records.slice(0, length));
      const { to_store: stored, to_replace: replaced } = await imported(text, '--dry-run');
      expect({ replaced: undefined, ...(await imported(text)) }).toMatchObject({ stored, replaced, failed: 0 });
    }
    expect(await texts()).toEqual([
      'User: Why? | User: Hurry | Assistant: An index.',
      'User: Thanks | Assistant: Sure.',
    ]);
  });

  test('does not bring back an exchange that was forgotten or corrected', async () => {
    const { imported, engram, list, texts } = newChats();
    for (const length of [1, 2]) await imported(session(records.slice(0, length)));
    await engram('forget', (await list())[0].id);
    expect(await imported(session(records.slice(0, 6)))).toMatchObject({ stored: 1, forgotten: 1 });
    await engram('store', 'No thanks', '--supersedes', (await list())[0].id);
    await imported(session(records));
    expect(await texts()).toEqual(['No thanks', 'User: Thanks']);
  });
});

test('a directory gives its sessions, a resumed one once, and two of Cursor that begin alike twice', async () => {
  const { write, importPath, texts } = newChats();
  const cursor = (answer: string) => `user:\n<user_query>Hi</user_query>\nassistant:\n${answer}\n`;
  write('kiln/a.jsonl', session([user('One'), agent('1')]));
  write('kiln/b.jsonl', session([user('One'), agent('1'), user('Two')]));
  write('kiln/a/subagents/agent.jsonl', session([user('Of a subagent')], 'v'));
  write('kiln/c.txt', cursor('C'));
  write('kiln/d.txt', cursor('D'));
  write('kiln/output.txt', 'no chat');
  expect(await importPath('.')).toMatchObject({ stored: 4, already_stored: 1, failed: 0 });
  write('kiln/memory/MEMORY.md', 'A note');
  expect(await importPath('.', '--from', 'transcript')).toMatchObject({ stored: 0, failed: 0 });
  expect((await texts()).sort()).toEqual([
    'User: Hi | Assistant: C',
    'User: Hi | Assistant: D',
    'User: One | Assistant: 1',
    'User: Two',
  ]);
  expect((await importPath('.')).notes).toContainEqual(expect.stringContaining('--from transcript'));
});

test('secrets are masked and counted in a chat unless they are wanted, and reported in a note', async () => {
  const { imported, write, importPath, texts } = newChats();
  const address = `postgres://app:${'x7Kq'.repeat(4)}@db.example/app`;
  const chat = session([user(`Use ${address}`)]);
  await imported(chat, '--keep-secrets');
  expect(await texts()).toEqual([`User: Use ${address}`]);
  expect(await imported(chat)).toMatchObject({ secrets_masked: 1, replaced: 1 });
  write('notes.md', `- Plain\n- ${address}`);
  expect((await importPath('notes.md')).notes).toEqual([expect.stringMatching(/password or token.*\(line 2\)/)]);
  expect((await texts()).sort()).toEqual(['Plain', 'User: Use postgres://app:[secret]@db.example/app', address]);
});

import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { httpNode, type HttpNode } from '@engram/api/test/http-node';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { run } from '../../../test/fake-cli.js';

let node: HttpNode;
let url: string;
let spaces = 0;
beforeAll(async () => {
  node = await httpNode();
  url = await node.server.listen({ host: '127.0.0.1', port: 0 });
});
afterAll(() => node.close());

function withFile(name: string) {
  const root = mkdtempSync(join(tmpdir(), 'engram-changing-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const space = `files-${spaces++}`;
  const engram = (...argv: string[]) => run([...argv, '--url', url, '--space', space], { env: { HOME: root } });
  const importing = (content: string | Buffer, ...flags: string[]) => {
    writeFileSync(join(root, name), content);
    utimesSync(join(root, name), new Date(), new Date());
    return engram('import', join(root, name), ...flags);
  };
  const list = async (): Promise<{ id: string; content: string; superseded?: boolean }[]> =>
    (await node.server.inject(`/api/v1/memory?space=${space}`)).json();
  return {
    importing,
    list,
    async sync(text: string, ...flags: string[]) {
      expect(await importing(text, '--sync', ...flags)).toMatchObject({ code: 0 });
      return (await list())
        .flatMap(({ content, superseded }) => (superseded ? [] : content.replace(/^a: /, '')))
        .sort();
    },
    async correct(word: string, text: string, ...flags: string[]) {
      const { id } = (await list()).find(({ content }) => content.includes(word))!;
      return engram('store', text, '--supersedes', id, ...flags);
    },
  };
}

test.each([
  ['- Owner: Noor', '- Owner: Kim', true],
  ...someOf([
    ['- Owner: Noor', '- Deputy: Kim', false],
    ['# Team\n- Owner: Noor\n- Room: 4', '# Team\n- Room: 5\n- Owner: Kim Lee', true],
    ['# Phones\n- Noor 5433\n- Ask Bo', '# Phones\n- Noor 8000\n- Ask Bo', true],
    ['# Team\n- Noor\n- Bo', '# Team\n- Kim\n- Bo', false],
    ['# Team\n- Noor\n- Bo', '# Team\n- Bob', false],
    ['- Todo: ask Noor about the keys', '- Todo: water all plants on Friday', false],
  ]),
])('when %j becomes %j, its correction yields: %s', async (before, after, yields) => {
  const { sync, correct } = withFile('a.md');
  await sync(before);
  await correct('Noor', 'It is Sam');
  expect((await sync(after)).includes('It is Sam')).toBe(!yields);
});

test('a correction that has yielded stays outdated without its line, until the corrected text returns @slow', async () => {
  const { sync, correct, list } = withFile('a.md');
  const file = (port: number) => `- Ask Bo\n- The port is ${port}`;
  await sync(file(5433));
  await correct('5433', 'The port is 7000');
  for (let round = 0; round < 2; round++) {
    await sync(file(9000));
    await sync(file(8000));
    expect(await sync('- Ask Bo', '--dry-run')).toEqual(['Ask Bo', 'The port is 8000']);
    await sync('- Ask Bo');
    expect(await sync('- Ask Bo')).toEqual(['Ask Bo', '[deleted]']);
    expect(await list()).toContainEqual(expect.objectContaining({ content: 'The port is 7000' }));
    expect(await sync(file(5433))).toEqual(['Ask Bo', 'The port is 7000']);
  }
});

test('store says so when the tags of a correction unpin a note', async () => {
  const { sync, correct } = withFile('a.md');
  await sync('- Use pnpm 8');
  await correct('pnpm 8', 'Use pnpm 9', '--tag', 'pinned');
  expect((await correct('pnpm 9', 'Use pnpm 10')).err).toBe('');
  expect((await correct('pnpm 10', 'Use pnpm 11', '--tag', 'tooling')).err).toContain('--tag pinned');
});

test('a transcript may end in the middle of a line or a character, but a broken whole line fails', async () => {
  const { importing, list } = withFile('chat.jsonl');
  const line = (type: string, content: string) => JSON.stringify({ type, uuid: type, message: { content } });
  const whole = Buffer.from(`${line('user', 'Which café?')}\n${line('assistant', 'Chez René')}`);
  const codeOf = async (content: string | Buffer) => (await importing(content, '--from', 'transcript')).code;
  for (const cut of [20, 4, 0]) expect(await codeOf(whole.subarray(0, whole.length - cut))).toBe(0);
  expect(await list()).toMatchObject([{ content: expect.stringContaining('René') }]);
  expect(await codeOf(`${whole}\n{"type":\n`)).toBe(1);
});

test('only a real sync removes notes, and only those that its own readable files have lost', async () => {
  const root = mkdtempSync(join(tmpdir(), 'engram-sync-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const engram = (...argv: string[]) => run([...argv, '--url', url, '--space', 'drinks'], { env: { HOME: root } });
  const files = { tea: 'notes/a.md', rum: 'notes/b.md', gin: 'notes/c.md', ale: 'notes-old/b.md' };
  const afterImport = async (folder: string, ...flags: string[]): Promise<string> => {
    await engram('import', join(root, folder), ...flags);
    const { out } = await engram('list', '--json');
    return Object.keys(files)
      .filter((drink) => out.includes(`Ada drinks ${drink}`))
      .join();
  };
  for (const folder of ['notes', 'notes-old']) mkdirSync(join(root, folder));
  for (const [drink, file] of Object.entries(files))
    writeFileSync(join(root, file), `Ada drinks ${drink} every day.\n`);
  await afterImport('notes-old');
  await afterImport('notes');

  rmSync(join(root, files.rum));
  writeFileSync(join(root, files.gin), Uint8Array.of(0x41, 0xc3, 0x28, 0, 0, 0, 0xff));
  expect(await afterImport('notes')).toBe('tea,rum,gin,ale');
  expect(await afterImport('notes', '--sync', '--dry-run')).toBe('tea,rum,gin,ale');
  expect(await afterImport('notes', '--sync')).toBe('tea,gin,ale');
});

test('a sync keeps the notes of a file that it cannot decode, and --encoding then finds them', async () => {
  const { sync, importing, list } = withFile('a.md');
  const text = '- Ask Bo\n- Ask Zoë';
  await sync(text);
  expect(await importing(Buffer.from(text, 'latin1'), '--sync')).toMatchObject({ code: 1 });
  expect(await list()).toHaveLength(2);
  const { out } = await importing(Buffer.from(text, 'latin1'), '--sync', '--encoding', 'windows-1252');
  expect(out).toContain('0 stored, 2 stored before, 0 removed');
});

test('a sync gives all notes of a file the date under its title', async () => {
  const root = mkdtempSync(join(tmpdir(), 'engram-sync-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const sync = async (head: string): Promise<string> => {
    writeFileSync(join(root, 'queues.md'), `# Queues\n\n${head}\n\nWe use queues.\n`);
    return (
      await run(['import', join(root, 'queues.md'), '--sync', '--url', url, '--space', 'queues'], {
        env: { HOME: root },
      })
    ).out;
  };
  await sync('');
  await sync('Date: 2021-03-04');
  const when = '2021-03-04T00:00:00.000Z';
  expect((await node.server.inject('/api/v1/memory?space=queues')).json()).toMatchObject([{ when }, { when }]);
  expect(await sync('Date: 2021-03-04')).toContain('0 stored, 2 stored before, 0 removed');
});

test('the table of a recall shows a fact before the imports that bury it, within the filters', async () => {
  const root = mkdtempSync(join(tmpdir(), 'engram-facts-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const engram = async (...argv: string[]) =>
    (await run([...argv, '--url', url, '--space', 'deploys'], { env: { HOME: root } })).out;
  const file = join(root, 'log.md');
  writeFileSync(file, Array.from({ length: 30 }, (_, step) => `- Deploy staging ${step}`).join('\n'));
  await engram('import', file);
  await engram('store', 'A deploy to staging needs the VPN of the office in Porto', '--when', '2020-01-01');
  const recall = (...flags: string[]) => engram('recall', 'deploy staging', '--limit', '1', ...flags);
  expect(await recall()).toContain('VPN');
  expect(await recall('--json')).not.toContain('VPN');
  expect(await recall('--where', `source=${file}`)).not.toContain('VPN');
});

test('a transcript goes to the default space, with what a person typed during a turn', async () => {
  const queued = (prompt: string, kind: string) => ({
    type: 'attachment',
    attachment: { type: 'queued_command', prompt, origin: { kind } },
  });
  const said = (type: string, content: string) => ({ type, message: { content } });
  const records = [
    said('user', 'Migrate'),
    queued('Hurry', 'human'),
    queued('Wait', 'peer'),
    said('system', 'Hook ran'),
    said('assistant', 'Done.'),
  ];
  const stdin = records.map((record, at) => `${JSON.stringify({ uuid: `u${at}`, ...record })}\n`).join('');
  await run(['import', '-', '--from', 'transcript', '--url', url], { stdin });
  expect((await node.server.inject('/api/v1/memory')).json()).toMatchObject([
    { content: 'User: Migrate\n\nUser: Hurry\n\nAssistant: Done.' },
  ]);
});

test('a transcript that grows leaves only its last reading', async () => {
  const { importing, list } = withFile('chat.jsonl');
  let text = '';
  for (const [type, content] of [
    ['user', 'Remember: the oven is hot'],
    ['assistant', 'Hm.'],
    ['assistant', 'Noted.'],
  ]) {
    text += `${JSON.stringify({ type, uuid: content, message: { content } })}\n`;
    expect((await importing(text, '--from', 'transcript')).code).toBe(0);
  }
  expect(await list()).toMatchObject([{ content: 'User: Remember: the oven is hot\n\nAssistant: Noted.' }]);
});

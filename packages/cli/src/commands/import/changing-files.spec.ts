import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { httpNode, type HttpNode } from '@engram/api/test/http-node';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { someOf } from '../../../../../test-tier.js';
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

test.each(
  someOf([
    ['- Owner: Noor', '- Owner: Kim', true],
    ['# Team\n- Owner: Noor\n- Room: 4', '# Team\n- Room: 5\n- Owner: Kim Lee', true],
    ['# Phones\n- Noor 5433\n- Ask Bo', '# Phones\n- Noor 8000\n- Ask Bo', true],
    ['- Owner: Noor', '- Deputy: Kim', false],
    ['# Team\n- Noor\n- Bo', '# Team\n- Kim\n- Bo', false],
    ['# Team\n- Noor\n- Bo', '# Team\n- Bob', false],
    ['- Todo: ask Noor about the keys', '- Todo: water all plants on Friday', false],
  ]),
)('when %j becomes %j, its correction yields: %s', async (before, after, yields) => {
  const { sync, correct } = withFile('a.md');
  await sync(before);
  await correct('Noor', 'It is Sam');
  expect((await sync(after)).includes('It is Sam')).toBe(!yields);
});

test('a correction that has yielded stays outdated without its line, until the corrected text returns', async () => {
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
  await sync('---\ntags: [pinned]\n---\n- Use pnpm 9');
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

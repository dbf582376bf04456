/** Commands of several steps, with a proxy before a real node that refuses every request from a chosen one on. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { backupServices } from '@engram/api/test/backup-services';
import { httpNode } from '@engram/api/test/http-node';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../test/fake-cli.js';

const refusal = JSON.stringify({ error: { code: 'internal', message: 'refused', hint: '', retryable: false } });

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'engram-halfway-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

async function startNode() {
  const [home, backups] = [temporary(), temporary()];
  const node = await httpNode({}, {}, backupServices({ directory: backups }));
  const target = await node.server.listen({ host: '127.0.0.1', port: 0 });
  let counted = /^/;
  let left = Infinity;
  const proxy = createServer((incoming, response) => {
    const { url, method, headers } = incoming;
    if (counted.test(`${method} ${url}`)) left -= 1;
    if (left < 0) return void response.writeHead(500).end(refusal);
    const forwarded = request(target + url, { method, headers, agent: false });
    forwarded.on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)));
    incoming.pipe(forwarded);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    proxy.close().closeAllConnections();
    return node.close();
  });
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const engram = (argv: string[], stdin = '') => run([...argv, '--url', url], { env: { HOME: home }, stdin });
  return {
    home,
    backups,
    engram,
    /** Lets this many of the requests that match pass. */
    failingAfter(passing: number, requests: RegExp, argv: string[]) {
      [counted, left] = [requests, passing];
      return engram(argv).finally(() => (left = Infinity));
    },
    async texts(space = 'default'): Promise<string[]> {
      const memories = (await node.server.inject(`/api/v1/memory?space=${space}`)).json();
      return memories.map(({ content }) => content);
    },
  };
}

const chat = (...texts: string[]) =>
  JSON.stringify([
    { uuid: 'c', chat_messages: texts.map((text, at) => ({ text, sender: ['human', 'assistant'][at] })) },
  ]);

test.each([
  ['notes.md', ['--sync'], '- Port 5433', '- Port 6544'],
  ['conversations.json', [], chat('Port 5433'), chat('Port 5433', 'Port 6544')],
])(
  'an import of %s that fails at any write loses no text, and can be completed and undone',
  async (name, flags, before, after) => {
    const { home, engram, failingAfter, texts } = await startNode();
    const file = join(home, name);
    let passing = 0;
    for (let code = 1; code !== 0; passing++) {
      const space = `after-${passing}`;
      const argv = ['import', file, ...flags, '--space', space];
      const importing = async (content: string) => {
        writeFileSync(file, content);
        await engram(argv);
        return texts(space);
      };
      const original = await importing(before);
      writeFileSync(file, after);
      ({ code } = await failingAfter(passing, /^(POST|DELETE)/, argv));
      expect(await texts(space), space).toContainEqual(expect.stringContaining('Port'));
      expect(await importing(after), space).toEqual([expect.stringContaining('6544')]);
      expect(await importing(before), space).toEqual(original);
    }
    expect(passing).toBeGreaterThan(3);
  },
);

test('an export that fails at any request leaves the earlier file', async () => {
  const { engram, failingAfter } = await startNode();
  const directory = temporary();
  const file = join(directory, 'all.jsonl');
  await engram(['import', '-'], '{"content":"a"}\n{"content":"b","memory_space":"other"}\n');
  writeFileSync(file, 'earlier');
  let passing = 0;
  while ((await failingAfter(passing++, /^/, ['export', '--output', file])).code !== 0)
    expect(readFileSync(file, 'utf8'), `after ${passing}`).toBe('earlier');
  expect(passing).toBeGreaterThan(3);
  expect(readFileSync(file, 'utf8').trim().split('\n')).toHaveLength(2);
  expect(readdirSync(directory)).toEqual(['all.jsonl']);
});

test.each(['', '{"content":"a"}'])('an export of %j whose file cannot be opened fails, and names it', async (lines) => {
  const { engram, home } = await startNode();
  await engram(['import', '-'], lines);
  mkdirSync(join(home, 'all.jsonl.partial'));
  const { code, err } = await engram(['export', '--output', join(home, 'all.jsonl')]);
  expect([code, err]).toEqual([1, expect.stringContaining('all.jsonl.partial')]);
});

test('a restore that fails at a part says so, and its repetition writes that part', async () => {
  const [source, { engram, failingAfter, texts }] = [await startNode(), await startNode()];
  await source.engram(['import', '-'], '{"content":"a"}');
  const { snapshot_id: id } = JSON.parse((await source.engram(['backup', 'create', '--json'])).out);
  const argv = ['restore', '--from', join(source.backups, id)];
  const err = expect.stringContaining('run the same command again');
  expect(await failingAfter(0, /\/operations/, argv)).toMatchObject({ code: 1, err });
  expect(await engram(argv)).toMatchObject({ code: 0 });
  expect(await texts()).toEqual(['a']);
});

/** Real nodes never pass stale data for current, and planned work costs no get. */
import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { EngramClient } from '@engram/client';
import { createMemoryClient } from '@engram/rpc';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ReplicatedSpace, type ReplicaNode } from '../harness/replicated-space.js';

const program = fileURLToPath(new URL('../../../apps/server/bin/engram.js', import.meta.url));
const spaces = Array.from({ length: 12 }, (_, at) => `team-${at}`);
let copies: ReplicatedSpace;

beforeAll(async () => {
  copies = await ReplicatedSpace.start('default');
  await copies.settle();
});
afterAll(() => copies?.close());

const clientOf = ({ process }: ReplicaNode, options = {}) => new EngramClient({ url: process.url, ...options });

function run({ process: node }: ReplicaNode, ...words: string[]): Promise<{ code: number; output: string }> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [program, ...words, '--url', node.url], (error, output) =>
      resolve({ code: Number(error?.code ?? 0), output }),
    );
    child.stdin!.end();
  });
}

async function callTool({ process }: ReplicaNode, name: string, given: object, headers = {}) {
  const response = await fetch(`${process.url}/mcp`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream', ...headers },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: given } }),
  });
  return JSON.parse(/\{.*\}/s.exec(await response.text())![0]).result;
}

test('in a rolling restart, no get of a client without retries fails', async () => {
  for (const space of spaces) await clientOf(copies.nodes[0]!).put('city', 'Lisbon', { space });
  const wrong: unknown[] = [];
  let sent = 0;
  for (const stopped of copies.nodes) {
    // A node that leads nothing may be settled before it has its first lease.
    for (const node of copies.nodes)
      await expect.poll(async () => (await copies.ask(node, 'GET', '/readyz')).status).toBe(200);
    const processes = copies.nodes.map(({ process }) => process);
    let isBack = false;
    const getting = copies.others(stopped).flatMap((node) =>
      spaces.map(async (space) => {
        for (; !isBack; await pause(50), sent++) {
          const { status, body } = await copies.ask(node, 'GET', `/api/v1/keyed-memory?key=city&space=${space}`);
          if (status !== 200 || 'partial' in body) wrong.push(body);
        }
      }),
    );
    expect(await stopped.process.kill('SIGTERM')).toBe(0);
    await copies.settle().finally(() => (isBack = true));
    await Promise.all(getting);
    expect(wrong, processes.map(({ name, output }) => `── ${name}\n${output()}`).join('\n')).toEqual([]);
  }
  expect(sent).toBeGreaterThan(100);
});

test('a node that has missed a forget, and is alone, refuses a read or says in its value that it may be stale', async () => {
  const [first, second, alone] = copies.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
  const [id, content] = ['address', 'Lives at 5 Elm Street'];
  await clientOf(first).remember(content, { id, tags: ['pinned'], ack: 'all' });
  await expect.poll(() => copies.nodesWithMemory(alone), { timeout: 60_000 }).toEqual(new Map([[id, content]]));
  expect((await run(alone, 'remind')).output).toContain('Elm');
  await alone.process.kill('SIGTERM');
  await clientOf(first).forget(id);
  await Promise.all([first, second].map(({ process }) => process.kill('SIGKILL')));
  await copies.start(alone);
  const any = { 'x-engram-consistency': 'any' };
  const rpcAt = (consistency: 'primary' | 'any') => {
    const rpc = createMemoryClient({ address: alone.process.grpcAddress, consistency });
    onTestFinished(() => rpc.close());
    return rpc;
  };

  const refusal = { retryable: true, hint: expect.stringContaining('`any`') };
  const overHttp = ['/memory', `/memory/${id}`, `/memory/${id}/history`].map(async (path) => {
    expect(await copies.ask(alone, 'GET', `/api/v1${path}`)).toMatchObject({ status: 503, body: { error: refusal } });
    const { body } = await copies.ask(alone, 'GET', `/api/v1${path}`, undefined, any);
    expect([body].flat()).toMatchObject([{ partial: true }]);
  });
  const overGrpc = [(rpc) => rpc.get({ id }), (rpc) => rpc.list({})].map(async (read) => {
    await expect(read(rpcAt('primary'))).rejects.toMatchObject(refusal);
    expect(await read(rpcAt('any'))).toMatchObject({ partial: true });
  });
  const tools = [
    ['list_memories', { id }],
    ['list_memories', {}],
    ['memory_history', { id }],
  ] as const;
  const overMcp = tools.map(async ([name, given]) => {
    expect(await callTool(alone, name, given)).toMatchObject({ isError: true });
    expect((await callTool(alone, name, given, any)).structuredContent.missing).toContain('latest writes');
  });
  await Promise.all([...overHttp, ...overGrpc, ...overMcp]);

  const recalled = await callTool(alone, 'recall', { query: 'street' });
  expect(recalled.structuredContent).toMatchObject({ memories: [{ content }], missing: expect.any(String) });
  expect((await clientOf(alone, { consistency: 'any' }).all().next()).value).toMatchObject({ id, partial: true });
  expect(await run(alone, 'remind')).toEqual({ code: 0, output: '' });
  const marked = { code: 3, output: expect.stringContaining('Elm') };
  for (const words of [['list'], ['history', id]]) {
    expect(await run(alone, ...words)).toEqual({ code: 1, output: '' });
    expect(await run(alone, ...words, '--consistency', 'any')).toEqual(marked);
  }
  const exported = await run(alone, 'export', '--space', 'default');
  expect(exported).toEqual(marked);
  expect(exported.output).not.toContain('partial');
});

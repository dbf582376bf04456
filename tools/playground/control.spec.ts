import { Agent, createServer, request, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePorts } from '../e2e/harness/free-ports.js';
import { Control } from './control.js';
import type { PlayNode } from './play-node.js';
import type { Writer } from './writer.js';

const anything = expect.any(String) as string;
const ordered: string[] = [];
const server = createServer((asked, answer) => answer.end(`the node got ${asked.url}`));
let control: Control;
let port: number;
let token: string;

beforeAll(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const node = (name: string, state: string) =>
    ({ name, state, url, agent: new Agent(), act: (action: string) => ordered.push(`${action} ${name}`) }) as never;
  const nodes: PlayNode[] = [node('node-1', 'running'), node('node-2', 'paused')];
  [port = 0] = await freePorts(1);
  control = new Control(port, nodes, { count: {} } as Writer);
  await control.listen();
  token = control.address.split('=')[1]!;
});
afterAll(() => {
  control.close();
  server.close();
});

function ask(path: string, headers: OutgoingHttpHeaders = {}, method = 'GET'): Promise<readonly [number, string]> {
  return new Promise((settle, fail) => {
    const sent = request({ host: '127.0.0.1', port, path, method, headers }, (answer) => {
      let text = '';
      answer.on('data', (chunk: Buffer) => (text += chunk.toString()));
      answer.once('end', () => settle([answer.statusCode!, text]));
    });
    sent.once('error', fail).end();
  });
}

test('whoever has the printed address can act on the nodes, and nobody else', async () => {
  const path = '/playground/nodes/node-2/heal';
  expect(await ask(path, {}, 'POST')).toEqual([403, anything]);
  expect(await ask(path, { 'x-playground-token': 'x'.repeat(token.length) }, 'POST')).toEqual([403, anything]);
  expect(await ask(path, { 'x-playground-token': token, host: 'evil.example' }, 'POST')).toEqual([403, anything]);
  expect(ordered).toEqual([]);
  expect(await ask(path, { 'x-playground-token': token }, 'POST')).toEqual([200, anything]);
  expect(ordered).toEqual(['heal node-2']);
});

test('the last node that runs stays, because the page comes from it', async () => {
  const [status, text] = await ask('/playground/nodes/node-1/stop', { 'x-playground-token': token }, 'POST');
  expect([status, text]).toEqual([409, expect.stringContaining('node-1 is the last that runs')]);
});

test('everything else is passed on to a node that runs, unless another site asks', async () => {
  expect(await ask('/api/v1/spaces?x=1')).toEqual([200, 'the node got /api/v1/spaces?x=1']);
  expect(await ask('/api/v1/spaces', { host: 'evil.example' })).toEqual([403, anything]);
});

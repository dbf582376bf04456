/** The same calls through each interface of a server. */
import { Agent, request } from 'node:http';
import { EngramClient } from '@engram/client';
import { createMemoryClient } from '@engram/rpc';
import type { ServerProcess } from '../../e2e/harness/server-process.js';
import type { Workload } from './workload.js';

export type Operation = 'get' | 'recall' | 'list' | 'store' | 'put';

/** Each call rejects unless it has succeeded. */
export type Calls = Readonly<Partial<Record<Operation, () => Promise<unknown>>>>;

export interface Interfaces {
  readonly calls: Readonly<Record<'HTTP' | 'the client' | 'gRPC' | 'a tool', Calls>>;
  close(): void;
}

export const listed = 20;

export function found<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new Error('a stored memory was not found');
  return value;
}

export function openInterfaces({ url, grpcAddress }: ServerProcess, work: Workload): Interfaces {
  const agent = new Agent({ keepAlive: true });
  const client = new EngramClient(url);
  const grpc = createMemoryClient({ address: grpcAddress });
  const send = (path: string, body?: object, headers: Record<string, string> = {}): Promise<string> =>
    plainRequest(agent, url + path, body, headers);
  const http = async (path: string, body?: object): Promise<unknown> => JSON.parse(await send(path, body));
  const tool = async (name: string, args: object): Promise<void> => {
    const message = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: args } };
    const headers = { accept: 'application/json, text/event-stream', 'mcp-protocol-version': '2025-06-18' };
    const response = await send('/mcp', message, headers);
    if (!response.includes('"structuredContent"') || response.includes('"isError":true'))
      throw new Error(`${name} was answered ${response.slice(0, 500)}`);
  };
  return {
    calls: {
      HTTP: {
        get: () => http(`/api/v1/memory/${work.id()}`),
        recall: () => http('/api/v1/recall', { cue: { text: work.cue() } }),
        list: () => http(`/api/v1/memory?limit=${listed}&tag=${work.tag()}`),
        store: () => http('/api/v1/memory', { content: work.text() }),
        put: () => http('/api/v1/memory', { key: work.key(), content: work.text() }),
      },
      'the client': {
        get: () => client.get(work.id()).then(found),
        recall: () => client.recall(work.cue()),
        list: () => client.list({ limit: listed, tag: work.tag() }),
        store: () => client.remember(work.text()),
        put: () => client.put(work.key(), work.text()),
      },
      gRPC: {
        get: () => grpc.get({ id: work.id() }),
        recall: () => grpc.recall({ cue: { text: work.cue() } }),
        store: () => grpc.store({ draft: { content: work.text() } }),
      },
      'a tool': {
        get: () => tool('list_memories', { id: work.id() }),
        recall: () => tool('recall', { query: work.cue() }),
        list: () => tool('list_memories', { limit: listed, tag: work.tag() }),
        store: () => tool('remember', { content: work.text() }),
      },
    },
    close() {
      agent.destroy();
      grpc.close();
    },
  };
}

function plainRequest(agent: Agent, url: string, body: object | undefined, given: object): Promise<string> {
  const headers = { ...(body && { 'content-type': 'application/json' }), ...given };
  return new Promise((resolve, reject) => {
    const sent = request(url, { agent, method: body ? 'POST' : 'GET', headers }, (response) => {
      let received = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => (received += part));
      response.on('end', () => {
        if (response.statusCode! < 300) resolve(received);
        else reject(new Error(`${url} was answered ${received.slice(0, 500)}`));
      });
    });
    sent.on('error', reject);
    sent.end(body && JSON.stringify(body));
  });
}

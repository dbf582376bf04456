/** What both tiers of access.spec.ts use. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { RunningServer } from '../src/server.js';
import type { LocalAccess } from '@engram/api/access/local-access';
import type { Role } from '@engram/contract/roles';
import { quickFetch } from '@engram/api/test/quick-tier';

export const running: RunningServer[] = [];

export const localAccess = ({ dataDirectory }: RunningServer): LocalAccess =>
  JSON.parse(readFileSync(join(dataDirectory, 'local-access.json'), 'utf8')) as LocalAccess;

export interface Answer {
  readonly status: number;
  readonly body: {
    readonly id: string;
    readonly key: string;
    readonly error?: { readonly code: string; readonly message: string };
  };
  readonly text: string;
  readonly headers: Headers;
}

export async function ask(
  server: RunningServer,
  key: string | undefined,
  method: string,
  path: string,
  body?: object,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const response = await quickFetch(`http://${server.httpAddress}${path}`, {
    method,
    headers: {
      ...(key !== undefined && { authorization: `Bearer ${key}` }),
      ...(body && { 'content-type': 'application/json' }),
      ...headers,
    },
    ...(body && { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  const isJson = response.headers.get('content-type')?.includes('json') === true;
  return {
    status: response.status,
    text,
    headers: response.headers,
    body: (isJson ? JSON.parse(text) : undefined) as Answer['body'],
  };
}

export const create = async (
  server: RunningServer,
  role: Role,
  spaces?: readonly string[],
): Promise<Answer['body']> => {
  const request = { name: role, roles: [role], ...(spaces && { spaces }) };
  const created = await ask(server, localAccess(server).key, 'POST', '/api/v1/keys', request);
  expect(created.status, created.text).toBe(201);
  return created.body;
};

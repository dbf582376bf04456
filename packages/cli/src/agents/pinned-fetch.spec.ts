import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { EngramClient } from '@engram/client';
import { expect, onTestFinished, test } from 'vitest';
import { createAuthority, issueCertificate } from '../certs/authority.js';
import { remoteFetch } from './pinned-fetch.js';

test('a node is trusted with its authority, and refused at once without it or under another name @slow', async () => {
  const validity = { days: 1, nowMs: Date.now() };
  const authority = await createAuthority('engram', validity);
  const issued = await issueCertificate(authority, { commonName: 'node', names: ['127.0.0.1'] }, validity);
  const server = createServer(issued, (_, response) => response.end('{"spaces":[]}')).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const spaces = (host: string, ca?: string) => {
    const url = `https://${host}:${(server.address() as AddressInfo).port}`;
    return new EngramClient({ url, fetch: remoteFetch(ca).fetch }).spaces();
  };
  expect(await spaces('127.0.0.1', authority.cert)).toMatchObject({ spaces: [] });
  await expect(spaces('127.0.0.1')).rejects.toMatchObject({ retryable: false, hint: expect.stringContaining('--ca') });
  await expect(spaces('localhost', authority.cert)).rejects.toThrow('does not contain the name');
});

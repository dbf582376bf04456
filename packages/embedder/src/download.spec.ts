import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { download } from './download.js';
import { provideModel } from './model-files.js';

beforeEach(() => {
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) vi.stubEnv(name, undefined);
});
afterEach(() => void vi.unstubAllEnvs());

/** A server that records what it is asked. As a proxy it refuses every tunnel. */
async function serve(listener: RequestListener): Promise<{ address: string; url: string; asked: string[] }> {
  const asked: string[] = [];
  const server = createServer(listener)
    .prependListener('request', ({ url }) => asked.push(url!))
    .on('connect', ({ url }, socket) => {
      asked.push(`CONNECT ${url}`);
      socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
    })
    .listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { address, url: `http://${address}`, asked };
}

const model = {
  repository: 'a/b',
  revision: 'c',
  sha256: { file: createHash('sha256').update('weights').digest('hex') },
};

function folder(): string {
  const made = mkdtempSync(join(tmpdir(), 'engram-download-'));
  onTestFinished(() => rmSync(made, { recursive: true }));
  return made;
}

test('HF_ENDPOINT names the hub, with or without a slash at its end', async () => {
  const hub = await serve((_, response) => response.end('weights'));
  vi.stubEnv('HF_ENDPOINT', `${hub.url}/mirror/`);
  const into = folder();
  await provideModel(model, into, undefined);
  expect([hub.asked, readFileSync(join(into, 'file'), 'utf8')]).toEqual([['/mirror/a/b/resolve/c/file'], 'weights']);
});

test.each(['0', new Date(0).toUTCString()])('429 with Retry-After: %s is asked again', async (after) => {
  const hub = await serve((_, response) =>
    hub.asked.length < 3 ? response.writeHead(429, { 'retry-after': after }).end() : response.end('weights'),
  );
  expect(String(await download(hub.url))).toBe('weights');
});

test.each([
  [429, '0', 3, 'the response is 429'],
  [429, '3600', 1, 'try again in 3600 s'],
  [404, '0', 1, 'the response is 404'],
])('%i with Retry-After: %s fails after %i requests', async (status, after, requests, why) => {
  const hub = await serve((_, response) => response.writeHead(status, { 'retry-after': after }).end());
  await expect(download(hub.url)).rejects.toThrow(why);
  expect(hub.asked).toHaveLength(requests);
});

test.each<[string, RequestListener]>([
  ['before the headers', () => undefined],
  ['in the body', (_, response) => response.write('wei')],
])('a download that stalls %s ends', async (_, listener) => {
  await expect(download((await serve(listener)).url, 100)).rejects.toThrow('nothing arrived for 0.1 s');
});

test('HTTP_PROXY is used, also without a scheme, but not for this machine', async () => {
  const proxy = await serve((_, response) => response.end('by proxy'));
  const hub = await serve((_, response) => response.end('direct'));
  vi.stubEnv('HTTP_PROXY', proxy.address);
  expect([await download('http://hub.invalid/file'), await download(hub.url)].map(String)).toEqual([
    'by proxy',
    'direct',
  ]);
  expect(proxy.asked).toEqual(['http://hub.invalid/file']);
});

test('the refusal of HTTPS_PROXY is reported without its password', async () => {
  const proxy = await serve(() => undefined);
  vi.stubEnv('HTTPS_PROXY', `http://ada:secret@${proxy.address}`);
  const { message, hint } = await provideModel(model, folder(), 'https://hub.invalid').catch((error) => error);
  expect(proxy.asked).toEqual(['CONNECT hub.invalid:443']);
  expect([message, hint]).toEqual([expect.stringContaining('407'), expect.stringMatching(/HTTPS_PROXY.*HF_ENDPOINT/)]);
  expect(message).not.toContain('secret');
});

test('a proxy that is no URL is refused without its value', async () => {
  const hub = await serve((_, response) => response.end('direct'));
  vi.stubEnv('HTTP_PROXY', 'ada:secret@');
  await expect(download(hub.url)).rejects.toThrow(/^HTTP_PROXY is not a URL$/);
});

import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
});
afterAll(() => node.close());

test('browsers get a page at /, and programs text or JSON', async () => {
  const typeFor = async (accept?: string) => {
    const { headers } = await node.server.inject({ url: '/', headers: { ...(accept !== undefined && { accept }) } });
    expect(headers['vary']).toBe('accept');
    return headers['content-type'];
  };
  expect(await typeFor('text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8')).toBe(
    'text/html; charset=utf-8',
  );
  expect(await typeFor('application/json')).toBe('application/json; charset=utf-8');
  expect(await typeFor('*/*')).toBe('text/plain; charset=utf-8');
  expect(await typeFor()).toBe('text/plain; charset=utf-8');
});

test('the page loads its own files only, and is small', async () => {
  const html = await node.server.inject({ url: '/', headers: { accept: 'text/html' } });
  expect(html.headers['content-security-policy']).toMatch(
    /default-src 'none'; script-src 'self'; .*frame-ancestors 'none'/,
  );
  const files = [...html.body.matchAll(/(?:src|href)="(\/page[^"]*)"/g)].map(([, file]) => file!);
  expect(files).toEqual(['/page.css', '/page.js']);
  const answers = await Promise.all(files.map((url) => node.server.inject({ url })));
  expect(answers.map(({ statusCode, headers }) => [statusCode, headers['content-type']])).toEqual([
    [200, 'text/css; charset=utf-8'],
    [200, 'text/javascript; charset=utf-8'],
  ]);
  expect(answers.reduce((sum, { rawPayload }) => sum + rawPayload.length, 0)).toBeLessThan(180 * 1024);
});

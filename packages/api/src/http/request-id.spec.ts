/** The id of a request: who sets it, and where it can be found again. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { RoutedNodes } from '../../test/routed-nodes.js';

let nodes: RoutedNodes;
beforeAll(async () => {
  nodes = await RoutedNodes.start(['ana', 'ben']);
  nodes.place('of-ben', 'ben');
});
afterAll(() => nodes.end());

/** The lines about a request in the log of a node. They are written after the answer. */
const linesAbout = async (node: string, requestId: string): Promise<readonly Record<string, unknown>[]> => {
  const found = () => nodes.get(node).logged.filter((line) => line['requestId'] === requestId);
  await vi.waitFor(() => expect(found()).not.toEqual([]), 60_000);
  return found();
};

test('an answer has the id of the client, and one made by the node if there is none or it is not valid', async () => {
  const idOf = async (headers: Record<string, string>): Promise<string | null> =>
    (await nodes.get('ana').request('GET', '/api/v1/spaces', undefined, headers)).headers.get('x-request-id');
  expect(await idOf({ 'x-request-id': 'order-17/b' })).toBe('order-17/b');
  const made = /^[0-9a-f]{8}-[0-9a-z]+$/;
  expect(await idOf({})).toMatch(made);
  expect(await idOf({ 'x-request-id': 'two words' })).toMatch(made);
  expect(await idOf({ 'x-request-id': 'x'.repeat(129) })).toMatch(made);
});

test.each([
  ['a write', 'POST', '/api/v1/memory', { content: 'a', memory_space: 'of-ben' }, 'Store'],
  ['a recall', 'GET', '/api/v1/recall?q=a&space=of-ben', undefined, 'Recall'],
] as const)('%s that is forwarded has one id in the logs of both nodes', async (_what, method, path, body, call) => {
  const id = `${call}-1`;
  const { headers } = await nodes.get('ana').request(method, path, body, { 'x-request-id': id });
  expect(headers.get('x-request-id')).toBe(id);
  expect(await linesAbout('ana', id)).toMatchObject([{ msg: 'answered a request', path: path.split('?')[0] }]);
  expect(await linesAbout('ben', id)).toMatchObject([
    { msg: 'answered a call', method: call, from: 'ana', code: 'ok' },
  ]);
});

test('an id that a node made follows the request as well, and the error of the other node names it', async () => {
  const answer = await nodes.get('ana').request('GET', '/api/v1/memory/unknown?space=of-ben');
  const { error } = answer.body as { error: { code: string; request_id: string } };
  expect(answer.status).toBe(404);
  expect(error.request_id).toBe(answer.headers.get('x-request-id'));
  expect(await linesAbout('ben', error.request_id)).toMatchObject([{ method: 'Get', code: error.code }]);
  for (const line of await linesAbout('ana', error.request_id))
    expect(line).toMatchObject({ path: '/api/v1/memory/unknown' });
});

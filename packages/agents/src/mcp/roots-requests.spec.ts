import { expect, test } from 'vitest';
import { RootsRequests } from './roots-requests.js';

test('a client that never responds is asked once', async () => {
  const requests = new RootsRequests(1);
  expect([await requests.next(), await requests.next(), await requests.next()]).toEqual(['ask', undefined, undefined]);
});

test('a client that has responded is asked again after one cancelled call, but not after two', async () => {
  const requests = new RootsRequests(1);
  await requests.next();
  requests.answered(['file:///shop']);
  expect([await requests.next(), await requests.next(), await requests.next()]).toEqual(['ask', 'ask', undefined]);
});

test('a late response ends the doubt', async () => {
  const requests = new RootsRequests(1);
  expect([await requests.next(), await requests.next()]).toEqual(['ask', undefined]);
  requests.answered(['file:///shop']);
  expect(await requests.next()).toBe('ask');
});

import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { PendingRequests } from './pending-requests.js';

const fresh = (request: number) => ({ kind: 'position-reached', request }) as const;
const stopping = new EngramError('shutting_down', 'This node is shutting down.');

test('each request is answered once, by its number', async () => {
  const requests = new PendingRequests();
  const asked: number[] = [];
  const [first, second] = [
    requests.open((request) => void asked.push(request)),
    requests.open((request) => void asked.push(request)),
  ];
  requests.settle(fresh(asked[1]!));
  requests.settle(fresh(asked[0]!));
  requests.settle(fresh(asked[0]!));
  requests.settle(fresh(99));
  expect([await first, await second]).toEqual([fresh(1), fresh(2)]);
  expect(requests.size).toBe(0);
});

test('an answer that arrives while the request is sent is not lost', async () => {
  const requests = new PendingRequests();
  expect(await requests.open((request) => requests.settle(fresh(request)))).toEqual(fresh(1));
});

test('close waits for pending requests, but not longer than the timeout', async () => {
  const requests = new PendingRequests();
  const answered = requests.open(() => {});
  const emptied = requests.emptied(3_600_000);
  requests.settle(fresh(1));
  await emptied;
  await answered;
  const stuck = requests.open(() => {});
  await requests.emptied(1);
  requests.close(stopping);
  await expect(stuck).rejects.toMatchObject({ code: 'shutting_down', details: { indeterminate: true } });
});

test('requests after close are rejected and not sent', async () => {
  const requests = new PendingRequests();
  requests.close(stopping);
  let asked = false;
  await expect(requests.open(() => (asked = true))).rejects.toMatchObject({ code: 'shutting_down', details: {} });
  expect(asked).toBe(false);
});

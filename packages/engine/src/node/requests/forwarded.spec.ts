import { parseClusterId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { readForwarded } from './index.js';

const blue = parseClusterId('blue');
const reader =
  (headers: Record<string, string>) =>
  (name: string): string | undefined =>
    headers[name];

test('a request of a client has no forwarding node', () => {
  expect(readForwarded(reader({ 'x-engram-cluster-id': 'green' }), blue)).toBeUndefined();
});

test('a forwarded request names the node that forwarded it', () => {
  expect(readForwarded(reader({ 'x-engram-forwarded-by': 'n1', 'x-engram-cluster-id': 'blue' }), blue)).toBe('n1');
});

test.each([
  ['another cluster', { 'x-engram-forwarded-by': 'n1', 'x-engram-cluster-id': 'green' }, /blue.*green/],
  ['no cluster', { 'x-engram-forwarded-by': 'n1' }, /blue.*undefined/],
  ['an invalid node id', { 'x-engram-forwarded-by': 'a b', 'x-engram-cluster-id': 'blue' }, /not a node id/],
])('a request that was forwarded by %s is refused', (_name, headers, message) => {
  expect(() => readForwarded(reader(headers), blue)).toThrow(
    expect.objectContaining({ code: 'invalid_argument', message: expect.stringMatching(message) }),
  );
});

test('a node without a cluster accepts no requests from a node that has one', () => {
  expect(() =>
    readForwarded(reader({ 'x-engram-forwarded-by': 'n1', 'x-engram-cluster-id': 'blue' }), undefined),
  ).toThrow(/belongs to none/);
});

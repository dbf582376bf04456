import type { MemberView } from '@engram/cluster/internal/membership';
import { expect, test } from 'vitest';
import { addressWarnings, httpOf } from './advertised-addresses.js';

function member(id: string, swim: string, host: string, offset: number): MemberView {
  const services = { http: `${host}:${7432 + offset}`, grpc: `${host}:${50051 + offset}`, version: '0.5.0' };
  return { id, self: id === 'own', state: 'alive', address: `${swim}:${7946 + offset}`, services } as MemberView;
}

test.each<[where: string, swim: string, offset: number, isCallable: boolean]>([
  ['on the same address', '203.0.113.1', 1, true],
  ['on loopback', '127.0.0.2', 1, true],
  ['under a name, with other ports', 'other.example', 1, true],
  ['under a name, with the same ports', 'other.example', 0, false],
  ['on another machine', '203.0.113.2', 1, false],
])('the loopback addresses of a node %s count only if it may share this machine', (_, swim, offset, isCallable) => {
  const nodes = [member('own', '203.0.113.1', '127.0.0.1', 0), member('other', swim, '127.0.0.1', offset)];
  expect(httpOf(nodes[0]!, nodes)).toBe('127.0.0.1:7432');
  expect(httpOf(nodes[1]!, nodes) !== undefined).toBe(isCallable);
  expect(addressWarnings({ nodes: () => nodes })).toHaveLength(isCallable ? 0 : 2);
});

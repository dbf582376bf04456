import { parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { NodeAddresses } from './node-addresses.js';

const n2 = parseNodeId('n2');
const at = (host: string) => new Map([[n2, { grpc: `${host}:50051`, http: `${host}:7432` }]]);

test('an address from membership does not override the one in the map', () => {
  const addresses = new NodeAddresses();
  addresses.told(at('10.0.0.2'));
  expect(addresses.of(n2, 'grpc')).toBe('10.0.0.2:50051');
  addresses.agreed(at('10.0.0.2'));
  addresses.told(at('10.6.6.6'));
  expect([addresses.of(n2, 'grpc'), addresses.of(n2, 'http')]).toEqual(['10.0.0.2:50051', '10.0.0.2:7432']);
});

test('a node that has moved is found at its new address until the map has it, and at the old address if the new one does not answer', () => {
  const addresses = new NodeAddresses();
  addresses.agreed(at('10.0.0.2'));
  addresses.told(at('10.0.0.9'));
  addresses.notReached(n2, '10.0.0.2:50051');
  expect([addresses.of(n2, 'grpc'), addresses.of(n2, 'http')]).toEqual(['10.0.0.9:50051', '10.0.0.9:7432']);
  // A failure of a connection that was opened earlier does not concern the new address.
  addresses.notReached(n2, '10.0.0.2:50051');
  expect(addresses.of(n2, 'grpc')).toBe('10.0.0.9:50051');
  addresses.notReached(n2, '10.0.0.9:50051');
  expect(addresses.of(n2, 'grpc')).toBe('10.0.0.2:50051');
  addresses.agreed(at('10.0.0.9'));
  expect(addresses.of(n2, 'grpc')).toBe('10.0.0.9:50051');
});

import { ManualClock, parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { NodeAddresses } from '../membership/node-addresses.js';
import { Detours } from './detours.js';

const [peer, relay] = [parseNodeId('peer'), parseNodeId('relay')];
const at = (grpc: string) => new Map([[peer, { grpc }]]);

/** A call to the peer's address in the map, `old`, has failed. The relay always reaches the peer. */
function afterFailedCall({ told, open }: { told: string; open: string[] }) {
  const clock = new ManualClock();
  const addresses = new NodeAddresses();
  addresses.agreed(at('old'));
  addresses.told(at(told));
  const changes: string[] = [];
  const detours = new Detours({
    clock,
    isRunning: () => true,
    isGone: () => false,
    relays: () => [relay],
    addressOf: (node) => addresses.of(node, 'grpc'),
    notReached: (node, address) => addresses.notReached(node, address),
    probe: (node, via, done) => done(via !== undefined || open.includes(addresses.of(node, 'grpc')!)),
    changed: (_, via) => changes.push(via ?? 'direct'),
  });
  detours.failed(peer, undefined);
  const run = (seconds: number): string[] => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      detours.sweep();
    }
    return changes;
  };
  return { detours, addresses, open, run };
}

test('a peer that has restarted at an address which the map lacks gets no detour', () => {
  expect(afterFailedCall({ told: 'new', open: ['new'] }).run(20)).toEqual([]);
});

test('a detour ends as soon as the new address of the peer is known', () => {
  const { addresses, run } = afterFailedCall({ told: 'old', open: ['new'] });
  expect(run(1)).toEqual(['relay']);
  addresses.agreed(at('new'));
  expect(run(1)).toEqual(['relay', 'direct']);
});

test('a detour stays if neither address answers, and the one in the map is preferred', () => {
  const { addresses, run } = afterFailedCall({ told: 'new', open: [] });
  expect(run(20)).toEqual(['relay']);
  expect(addresses.of(peer, 'grpc')).toBe('old');
  addresses.agreed(at('new'));
  expect(run(20)).toEqual(['relay']);
});

test('a link that was broken must work three times in a row', () => {
  const { open, run } = afterFailedCall({ told: 'old', open: [] });
  run(1);
  open.push('old');
  expect(run(8)).toEqual(['relay']);
  expect(run(1)).toEqual(['relay', 'direct']);
});

test('a detour is reported once it has lasted three seconds', () => {
  const { detours, run } = afterFailedCall({ told: 'old', open: [] });
  expect(run(3)).toEqual(['relay']);
  expect(detours.peers).toEqual([]);
  run(1);
  expect(detours.peers).toEqual([peer]);
});

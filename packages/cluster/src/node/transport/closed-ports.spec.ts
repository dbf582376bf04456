import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { ClosedPorts } from './closed-ports.js';

function watched() {
  const clock = new ManualClock();
  const peer = { accepts: false, isDirect: true, probes: 0, running: ['b'], open: [], blamed: [] };
  const ports = new ClosedPorts({
    clock,
    running: () => peer.running,
    isCalledDirectly: () => peer.isDirect,
    probe: (id, done) => {
      peer.probes += 1;
      done(peer.accepts || peer.open.includes(id));
    },
    changed: (blamed) => (peer.blamed = blamed),
  });
  const run = (seconds) => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      ports.sweep();
    }
  };
  return { peer, ports, run };
}

test('a closed port is blamed on its node only once another node is known to take connections', () => {
  const { peer, ports, run } = watched();
  ports.check('b');
  run(10);
  expect([ports.has('b'), peer.blamed]).toEqual([true, []]);
  ports.suspect('b');
  expect(peer.blamed).toEqual(['b']);
});

test('a node that cannot connect to one peer finds out whether it can connect to any', () => {
  const { peer, ports, run } = watched();
  peer.running = ['b', 'c', 'd'];
  ports.check('b');
  expect(ports.areAllClosed).toBe(false);
  run(1);
  expect(ports.areAllClosed).toBe(true);
  peer.open = ['d'];
  run(3);
  expect(ports.areAllClosed).toBe(false);
});

test('a suspicion that was not confirmed does not count against a later failure', () => {
  const { peer, ports, run } = watched();
  peer.accepts = true;
  ports.suspect('b');
  run(60);
  expect(peer.probes).toBe(1);
  peer.accepts = false;
  ports.check('b');
  expect([ports.has('b'), peer.blamed]).toEqual([true, []]);
});

test.each([
  ['a later probe is accepted', ({ peer }) => (peer.accepts = true)],
  ['a call reaches the peer', ({ ports }) => ports.reached('b')],
  ['the peer is gone, or has a relay', ({ peer }) => (peer.isDirect = false)],
])('a port stays closed until %s', (_, cure) => {
  const world = watched();
  for (let report = 0; report < 9; report++) world.ports.suspect('b');
  world.run(9);
  expect(world.peer).toMatchObject({ probes: 4, blamed: ['b'] });
  cure(world);
  world.run(3);
  expect([world.ports.has('b'), world.peer.blamed]).toEqual([false, []]);
});

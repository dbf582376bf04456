import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { PacedPeers } from './paced-peers.js';

function withFirstAdmitted(): PacedPeers {
  const peers = new PacedPeers();
  peers.setPeers(['a', 'b']);
  peers.admitDue(instant(0));
  return peers;
}

test('a new peer waits while the comparison with the one before brings records', () => {
  const peers = withFirstAdmitted();
  peers.repaired(instant(1));
  expect(peers.admitDue(instant(2))).toBe(false);
  expect(peers.admitDue(peers.nextWake())).toBe(true);
});

test('it is admitted at once when that peer is equal', () => {
  const peers = withFirstAdmitted();
  peers.equal('a');
  peers.admitDue(instant(0));
  expect(peers.admitted).toEqual(['a', 'b']);
});

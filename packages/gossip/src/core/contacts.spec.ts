import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { Contacts } from './contacts.js';
import { offerOf } from './map-messages.js';

const offer = { id: 'start', tree: 'records', phase: 'open', hasRecords: true } as const;

test('a late response to an earlier question does not pass for a fresh offer', () => {
  const contacts = new Contacts('closing', 500);
  contacts.setPeers(new Set(['b']), instant(0));
  const [contact] = contacts.all;
  contacts.begin(contact, undefined, instant(2_000));
  contacts.offered('b', { ...offer, askedAt: instant(1_000) }, instant(3_000));
  expect(contact.offer).toBeUndefined();
  contacts.offered('b', { ...offer, askedAt: instant(2_000) }, instant(3_000));
  expect(contact.offer).toMatchObject(offer);
});

test.each([
  [undefined, true],
  [[1_800_000_000_000, -5_000, 2, 0], true],
  [[1_800_000_000_000, 2 ** 50, 2, 0], false],
  [[-1, 0, 2, 0], false],
  [['noon', 0, 2, 0], false],
  [null, false],
])('an offer with the clock %j is read: %s', (clock, isRead) => {
  expect(offerOf({ ...offer, clock }) !== undefined).toBe(isRead);
});

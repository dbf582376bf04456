/** Each test offers a peer that fails one condition, before one that fails none. */
import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { Contacts, type Contact } from './contacts.js';
import { Handover } from './handover.js';
import type { Offer } from './map-messages.js';
import { Opening } from './opening.js';

const now = instant(0);
const self = { id: 'self', tree: 'map' };
const newTransfer = () => ({ isDone: false, progress: 0 }) as never;

function contactsWith(offer: Partial<Offer>, state: Partial<Contact> = {}): Contacts {
  const contacts = new Contacts('opening', 100);
  contacts.setPeers(new Set(['first', 'second']), now);
  const usual = { tree: 'map', phase: 'open', hasRecords: true } as const;
  contacts.offered('first', { ...usual, id: '1', ...offer }, now);
  contacts.offered('second', { ...usual, id: '2' }, now);
  Object.assign(contacts.all[0]!, state);
  return contacts;
}
const chosenOf = ({ all }: Contacts): string[] => all.filter(({ transfer }) => transfer).map(({ name }) => name);

const peers: [what: string, chosen: string, offer: Partial<Offer>, state?: Partial<Contact>][] = [
  ['is fit', 'first', {}],
  ['is this map under another address', 'second', { id: 'self' }],
  ['is another kind of map', 'second', { tree: 'other' }],
  ['is closing', 'second', { phase: 'closing' }],
  ['is opening', 'second', { phase: 'opening' }],
  ['has left the list', 'second', {}, { isListed: false }],
  ['has not responded to the last request', 'second', {}, { outcome: 'unanswered' }],
];

test.each(peers)('if the first peer %s, a closing map gives its records to the %s', (_, chosen, offer, state) => {
  const contacts = contactsWith(offer, state);
  new Handover(contacts, { ...self, openers: new Set(), walkTo: newTransfer }).decide(now);
  expect(chosenOf(contacts)).toEqual([chosen]);
});

test.each<(typeof peers)[number]>([...peers, ['is empty', 'second', { hasRecords: false }]])(
  'if the first peer %s, an opening map copies the %s',
  (_, chosen, offer, state) => {
    const contacts = contactsWith(offer, state);
    new Opening(contacts, { ...self, wantsAll: false, isStrict: false, transferFrom: newTransfer }).decide(now);
    expect(chosenOf(contacts)).toEqual([chosen]);
  },
);

import { instant, msBetween, Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { addressOf, generationOfTests, identity } from '../../../test/swim-fixtures.js';
import { tableOf } from '../../../test/table-fixtures.js';
import type { MemberState } from './member.js';
import { resolveSwimOptions } from '../options.js';
import { SeedContacts } from './seed-contacts.js';

const start = instant(0);
/** One address for each letter. */
const at = (names: string) => [...names].map(addressOf);

function contactsOf(seeds: string, members: Record<string, MemberState> = {}): SeedContacts {
  const options = resolveSwimOptions({ addressesMax: 8 });
  const contacts = new SeedContacts(addressOf('a'), tableOf(members), options, Random.fromSeed(7));
  contacts.replace(at(seeds), start);
  return contacts;
}
const rounds = (contacts: SeedContacts, count: number) =>
  Array.from({ length: count }, () => contacts.nextRound(contacts.roundAt!));

test('seeds are distinct, limited, and never the node itself', () => {
  expect(contactsOf('babcdefghijk').forJoin().toSorted()).toEqual(at('bcdefghi'));
});

test('a seed is contacted in every round, unless a reachable member advertises it', () => {
  expect(rounds(contactsOf('bc', { b: 'alive', c: 'dead', d: 'dead', e: 'dead' }), 3).flat()).toEqual(at('ccc'));
});

test('a new address is contacted at once', () => {
  expect(contactsOf('s', { b: 'alive' }).replace(at('sbt'), start)).toEqual(at('t'));
});

test('many missing seeds take turns', () => {
  const hosts = Array.from({ length: 8 }, (_, index) => `10.9.0.${index + 1}:7946`);
  const contacts = contactsOf('');
  contacts.replace(hosts, start);
  expect(rounds(contacts, 2).flat().sort()).toEqual(hosts);
});

test('addresses that led to a member or to the node itself are not missing, and one is checked per round', () => {
  const contacts = contactsOf('st', { b: 'alive' });
  contacts.answered(addressOf('s'), identity('b'));
  contacts.answered(addressOf('t'), identity('a'));
  expect([contacts.missing, rounds(contacts, 2).flat().sort()]).toEqual([[], at('st')]);
});

test('an address is missing again once its member has died, or has restarted elsewhere', () => {
  const contacts = contactsOf('st', { b: 'alive', c: 'dead' });
  contacts.answered(addressOf('s'), identity('b', 0, generationOfTests - 1));
  contacts.answered(addressOf('t'), identity('c'));
  expect(contacts.missing.toSorted()).toEqual(at('st'));
});

test('a node of a large cluster rarely contacts a missing seed', () => {
  const living = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`n${i}`, 'alive' as const]));
  const { length } = rounds(contactsOf('s', living), 2_500).flat();
  expect(length).toBeGreaterThan(50);
  expect(length).toBeLessThan(150);
});

test('rounds begin within 1.5 s, and then come every 5 to 15 s', () => {
  const contacts = contactsOf('', { b: 'alive' });
  expect(msBetween(start, contacts.roundAt!)).toBeLessThan(1_500);
  rounds(contacts, 7);
  for (let round = 0; round < 100; round++) {
    const now = contacts.roundAt!;
    contacts.nextRound(now);
    expect(Math.abs(msBetween(now, contacts.roundAt!) - 10_000)).toBeLessThanOrEqual(5_000);
  }
});

test('the ports of one host share a turn', () => {
  const ports = Array.from({ length: 8 }, (_, offset) => `10.9.0.1:${7_946 + offset}`);
  const contacts = contactsOf('');
  contacts.replace(ports, start);
  expect(rounds(contacts, 1).flat().sort()).toEqual(ports);
});

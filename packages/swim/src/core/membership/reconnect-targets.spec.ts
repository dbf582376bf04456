import { describe, expect, test } from 'vitest';
import { Random } from '@engram/kernel';
import { tableOf } from '../../../test/table-fixtures.js';
import { addressOf, id } from '../../../test/swim-fixtures.js';
import { ReconnectTargets } from './reconnect-targets.js';
import type { Address } from './member.js';
import type { MemberTable } from './member-table.js';

const contactsOf = (): ReconnectTargets => new ReconnectTargets(addressOf('a'), 3);
const chosen = (contacts: ReconnectTargets, table: MemberTable, tries = 400): (Address | undefined)[] => {
  const random = Random.fromSeed(7);
  return Array.from({ length: tries }, () => contacts.choose(table, random));
};
const distinct = (list: readonly unknown[]): unknown[] => [...new Set(list)].sort();

describe('the next target', () => {
  test('is undefined when nothing is missing', () => {
    expect(distinct(chosen(contactsOf(), tableOf({ b: 'alive', c: 'left' })))).toEqual([undefined]);
  });

  test('is a dead member or a remembered address', () => {
    const contacts = contactsOf();
    contacts.remember(addressOf('r'), false);
    expect(distinct(chosen(contacts, tableOf({ b: 'dead' })))).toEqual([addressOf('b'), addressOf('r')]);
  });

  test('is no remembered address at which a member has answered since', () => {
    const [contacts, table] = [contactsOf(), tableOf({ b: 'alive' })];
    contacts.remember(addressOf('b'), false);
    table.prove(id('b'));
    expect(distinct(chosen(contacts, table))).toEqual([undefined]);
  });

  test('is rare for one lost machine in a large cluster', () => {
    const living = Object.fromEntries(Array.from({ length: 400 }, (_, i) => [`n${i}`, 'alive' as const]));
    const tries = chosen(contactsOf(), tableOf({ ...living, b: 'dead' }), 10_000).filter(
      (address) => address !== undefined,
    );
    // Four in four hundred.
    expect(tries.length).toBeGreaterThan(50);
    expect(tries.length).toBeLessThan(150);
  });
});

test('beyond the limit the oldest remembered address is dropped, but not in favour of a rumour', () => {
  const contacts = contactsOf();
  for (const name of ['q', 'r', 's', 't', 'r']) contacts.remember(addressOf(name), false);
  contacts.remember(addressOf('u'), true);
  expect(distinct(chosen(contacts, tableOf({})))).toEqual(['r', 's', 't'].map(addressOf));
});

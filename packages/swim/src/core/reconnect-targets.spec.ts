import { describe, expect, test } from 'vitest';
import { instant, Random } from '@engram/kernel';
import { addressOf, id, identity } from '../../test/swim-fixtures.js';
import { ReconnectTargets } from './reconnect-targets.js';
import { noMetadata, type Address, type MemberState } from './member.js';
import { MemberTable } from './member-table.js';

function tableOf(members: Record<string, MemberState>): MemberTable {
  const table = new MemberTable(id('a'));
  for (const [name, state] of Object.entries({ a: 'alive' as const, ...members })) {
    table.put({
      member: { ...identity(name), address: addressOf(name), state, metadata: noMetadata },
      by: undefined,
      since: instant(0),
      agedMs: 0,
      metadataHash: undefined,
    });
  }
  return table;
}

const contactsOf = (...seeds: string[]): ReconnectTargets => {
  const contacts = new ReconnectTargets(addressOf('a'), 3);
  contacts.setSeeds(seeds.map(addressOf));
  return contacts;
};
const chosen = (contacts: ReconnectTargets, table: MemberTable, tries = 400): (Address | undefined)[] => {
  const random = Random.fromSeed(7);
  return Array.from({ length: tries }, () => contacts.choose(table, random));
};
const distinct = (list: readonly unknown[]): unknown[] => [...new Set(list)].sort();

describe('seeds', () => {
  test('are distinct, limited, and never the node itself', () => {
    expect(contactsOf('b', 'a', 'b', 'c', 'd', 'e').seeds).toEqual([addressOf('b'), addressOf('c'), addressOf('d')]);
  });

  test('are unreachable until a live member has answered there', () => {
    const contacts = contactsOf('b', 'c');
    contacts.answered(addressOf('b'), id('b'));
    contacts.answered(addressOf('c'), id('c'));
    expect(contacts.unreachableSeeds(tableOf({ b: 'alive', c: 'dead' }))).toEqual([addressOf('c')]);
  });

  test('that are the node itself under another name do not count as unreachable', () => {
    const contacts = contactsOf('b');
    contacts.answered(addressOf('b'), id('a'));
    expect(contacts.unreachableSeeds(tableOf({}))).toEqual([]);
  });
});

describe('the next target', () => {
  test('is undefined when nothing is missing', () => {
    expect(distinct(chosen(contactsOf(), tableOf({ b: 'alive', c: 'left' })))).toEqual([undefined]);
  });

  test('is an unreachable seed, a dead member or a remembered address', () => {
    const contacts = contactsOf('s');
    contacts.remember(addressOf('r'), false);
    expect(distinct(chosen(contacts, tableOf({ b: 'dead' })))).toEqual([
      addressOf('b'),
      addressOf('r'),
      addressOf('s'),
    ]);
  });

  test('is a missing seed at least every second time, however many members are dead', () => {
    const targets = chosen(contactsOf('s'), tableOf({ b: 'dead', c: 'dead', d: 'dead', e: 'dead' }));
    expect(targets.map((address) => (address === addressOf('s') ? 's' : '-')).join('')).not.toContain('--');
    expect(distinct(targets)).toHaveLength(5);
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

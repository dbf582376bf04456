import { instant } from '@engram/kernel';
import { noMetadata, type MemberState } from '../src/core/membership/member.js';
import { MemberTable } from '../src/core/membership/member-table.js';
import { addressOf, id, identity } from './swim-fixtures.js';

/** The table of node `a`. */
export function tableOf(members: Record<string, MemberState>): MemberTable {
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

import { expect, test } from 'vitest';
import { initialTable, rosterNode } from '../src/index.js';
import { releasedTables } from './released-tables.js';

test.each(releasedTables)(
  'a program can compute its table of 0.6.0 again: $name, $strategy',
  ({ nodes, strategy, first }) => {
    const roster = nodes.split(' ').map((node) => {
      const [name, zone, rack] = node.split('/');
      return rosterNode(name, strategy === 'zone_aware' ? { zone } : { zone, rack });
    });
    const table = initialTable(roster, 32, { followersWanted: 2 }, { strategy });
    expect(table.map(({ primary, followers }) => primary + followers.join('')).join(' ')).toBe(first);
  },
);

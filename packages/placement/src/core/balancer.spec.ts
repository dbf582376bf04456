import { expect, test } from 'vitest';
import { initialTable, planPlacement, rosterNode } from '../index.js';

const roster = ['e1', 'e2', 'w1', 'w2'].map((name) => rosterNode(name, { zone: name[0]! }));
const policies = { followersWanted: 1 };
const table = initialTable(roster, 16, policies);

test.each([
  [{ strategy: 'zone-aware' }, /strategy must be one of random, rack_aware, zone_aware, got .zone-aware/],
  [{ spread: 'strict' }, /spread must be one of preferred, hard, got .strict/],
])('a plan refuses %o, and names the choices', (options, message) => {
  expect(() => initialTable(roster, 16, policies, options as never)).toThrow(message);
  expect(() => planPlacement({ roster, policies, table }, undefined, options as never)).toThrow(message);
});

test.each([undefined, null])('a strategy and a spread of %s are the defaults', (absent) => {
  expect(initialTable(roster, 16, policies, { strategy: absent, spread: absent } as never)).toEqual(table);
});

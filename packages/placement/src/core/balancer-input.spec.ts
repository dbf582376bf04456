import { expect, test } from 'vitest';
import { initialTable, planPlacement, rosterNode } from '../index.js';

const [a, b] = [rosterNode('a'), rosterNode('b')];
const policies = { followersWanted: 1 };
const table = initialTable([a, b], 4, policies);
const planWith = (state: string) => planPlacement({ roster: [{ ...a, state } as never, b], policies, table });

test.each(['decommissioned', 'Active'])('the misspelt state %s is refused', (state) => {
  expect(() => rosterNode('a', { state } as never)).toThrow('active, draining or decommissioning');
  expect(() => planWith(state)).toThrow('active, draining or decommissioning');
});

test.each(['drained', 'inactive'])('the state %s drains a node', (state) => {
  expect(planWith(state)).toEqual(planWith('draining'));
});

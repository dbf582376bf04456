import { expect, test } from 'vitest';
import { SwimMembers } from './member-view.js';

test('further reads of reachable do not look at members that have left', () => {
  let looks = 0;
  const gone = {
    get state() {
      looks += 1;
      return 'left';
    },
  };
  const members = new SwimMembers(1, [gone]);
  expect(members.reachable).toEqual([]);
  expect(members.reachable).toEqual([]);
  expect(looks).toBe(1);
});

test('a caller that changes its list of reachable members does not change the view', () => {
  const members = new SwimMembers(1, [{ state: 'alive' }]);
  members.reachable.pop();
  expect(members.reachable).toHaveLength(1);
});

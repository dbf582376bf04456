import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { FormerMembers } from './former-members.js';

const change = (type, id) => ({ kind: `member-${type}`, member: { id } });
const atSecond = (second) => instant(second * 1_000_000);

/** Of a node that met `seed` at second 10. */
function formerMembers() {
  const former = new FormerMembers();
  former.concerns(change('joined', 'seed'), 0, atSecond(10));
  return former;
}

test('a member that left before this node came is not reported, however late the news arrives', () => {
  expect(formerMembers().concerns(change('left', 'old'), 60_000, atSecond(40))).toBe(true);
});

test('a member that left later is reported, even if it was never seen alive', () => {
  expect(formerMembers().concerns(change('left', 'brief'), 0, atSecond(40))).toBe(false);
});

test('a member that was seen is reported whenever it left', () => {
  expect(formerMembers().concerns(change('left', 'seed'), 60_000, atSecond(10))).toBe(false);
});

test('only a reported member is reported as forgotten', () => {
  const former = formerMembers();
  former.concerns(change('left', 'old'), 60_000, atSecond(10));
  expect(former.concerns(change('forgotten', 'old'), 0, atSecond(99))).toBe(true);
  expect(former.concerns(change('forgotten', 'seed'), 0, atSecond(99))).toBe(false);
});

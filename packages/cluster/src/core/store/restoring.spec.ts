import { expect, test } from 'vitest';
import { anyVersion } from './commands.js';
import { intoReserve, usesReserve, withPlainCondition } from './restoring.js';

test.each([
  ['ifAbsent', 0],
  ['always', anyVersion],
])('a write into the reserve (%s) is stored with the condition %i', (mode, ifVersion) => {
  const command = { verb: 'set', ifVersion: intoReserve[mode] };
  expect(withPlainCondition(command)).toEqual({ verb: 'set', ifVersion });
  expect([command, { ifVersion }].map(usesReserve)).toEqual([true, false]);
});

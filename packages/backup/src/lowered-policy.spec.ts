import { parseSpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { lowered } from './lowered-policy.js';

test.each([
  ['all', 3, 3, undefined],
  ['all', 2, 3, 'quorum'],
  ['quorum', 2, 3, undefined],
  ['quorum', 2, 5, 'replica'],
  ['replica', 1, 3, 'default'],
  ['replica', 1, 1, 'default'],
  ['local', 1, 3, undefined],
] as const)('ack=%s with %i of %i copies becomes %s', (ack, possible, wanted, to) => {
  const operation = { kind: 'set-space-policy', space: parseSpaceId('travel'), policy: { ack } } as const;
  expect(lowered(operation, { possible, wanted })?.change.to).toBe(to);
});

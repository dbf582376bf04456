import { parseSpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { RoutedErasure } from './routed-erasure.js';

const space = parseSpaceId('notes');

/** Stands in for a node that forwards to the primary with a timeout of a second. Each step takes 300 ms. */
function forwarding() {
  let nowMs = 0;
  const timesLeft: number[] = [];
  const step = async (result: object) => {
    nowMs += 300;
    return result;
  };
  const parts = {
    router: { nowMs: () => nowMs },
    collect: () => step([]),
    requests: { forward: () => step({ matched: 1, memories: 1, generation: 0 }) },
  };
  const erasure = new RoutedErasure({
    parts,
    isOfClient: true,
    caller: { remainingMs: () => Infinity },
    run: (_terms, { remote }) => remote('primary', 1_000),
    writing: (leftMs: number) => timesLeft.push(leftMs),
  });
  return { erasure, timesLeft };
}

test('a forget by filter has the time that the wait for absent writes has left', async () => {
  const { erasure, timesLeft } = forwarding();
  await erasure.forgetMatching(space, { tag: 'private', confirm: true });
  expect(timesLeft).toEqual([700]);
});

test('the deletion of a space has the time that the question for its generation has left', async () => {
  const { erasure, timesLeft } = forwarding();
  await erasure.deleteSpace(space);
  expect(timesLeft).toEqual([1_000, 700]);
});

import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { failure, SteppedClock, tracked } from '../../../test/stand-ins.js';
import { NodePrimaries } from './node-primaries.js';
import { requestOf } from './store-caller.js';

function primariesIn(number, more) {
  const map = number && mapOf([...'ab'], [placed('b', [])], { format: { number } });
  const node = { waitsFor: 'peers', driver: { map: () => map }, ...more };
  const streams = { to: () => ({ call: () => ({ kind: 'timeout', written: true }) }) };
  return new NodePrimaries({ id: 'a', node, streams }, () => 'here');
}

test.each([
  [5, { isClosing: true }, 'is closed'],
  [undefined, {}, 'waits for: peers'],
  [undefined, { failure: 'disk' }, 'disk'],
  [3, {}, 'finalized'],
])('a node in format %s with %j routes nothing', (format, node, words) => {
  const primaries = primariesIn(format, node);
  expect(() => primaries.primaryOf(0)).toThrow(words);
  expect([primaries.isClosing, primaries.nodes.join(), primaries.lacksSequences]).toEqual([
    node.isClosing,
    format ? 'a,b' : '',
    format === 3,
  ]);
});

test.each([
  [4, 'a', 'set', 'here'],
  [4, 'a', 'sequence', 'unavailable'],
  [5, 'a', 'sequence', 'here'],
  [5, 'b', 'set', 'unavailable?'],
  [5, 'b', 'get', 'unavailable'],
  [5, 'b', 'await-change', 'overloaded'],
])('in format %i, the primary %s and a %s give %s', async (format, primary, verb, expected) => {
  const primaries = primariesIn(format);
  Object.defineProperty(primaries, 'waitStreams', { value: { to: () => ({ call: () => failure('overloaded') }) } });
  const call = tracked(
    primaries.send(primary, 0, { ...requestOf(verb, 'k'), steps: verb === 'sequence' ? [] : undefined }, 10),
  );
  await new SteppedClock().pass();
  expect([primaries.primaryOf(0), call.state]).toEqual(['b', expected]);
});

import { expect, test } from 'vitest';
import { checkOptions } from './check-options.js';
import { deprecatedOption, givenName } from './renamed-options.js';

test.each([
  [{}, 'peers'],
  [{ peers: ['a'] }, 'peers'],
  [{ seeds: ['a'] }, 'seeds'],
  [{ peers: undefined, seeds: ['a'] }, 'seeds'],
  [{ peers: ['a'], seeds: ['a'] }, 'peers'],
  [{ peers: { a: '1', b: '2' }, seeds: { b: '2', a: '1' } }, 'peers'],
])('the option in %j is called %s', (options, name) => {
  expect(givenName(options, 'peers', 'seeds')).toBe(name);
});

test.each([
  [['a'], ['a', 'b']],
  [{ a: '1' }, { a: '1', b: '2' }],
  [{ async *[Symbol.asyncIterator]() {} }, { async *[Symbol.asyncIterator]() {} }],
])('both names with the values %j and %j are refused', (peers, seeds) => {
  expect(() => givenName({ peers, seeds }, 'peers', 'seeds')).toThrow('give only peers');
});

test('a deprecated option is accepted, and suggested to nobody', () => {
  const known = { peers: true, seeds: deprecatedOption };
  checkOptions('open', { seeds: [] }, known);
  expect(() => checkOptions('open', { seed: [] }, known)).toThrow(/which has peers$/);
});

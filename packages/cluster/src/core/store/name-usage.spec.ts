import { expect, test } from 'vitest';
import { NameUsage } from './name-usage.js';

test.each(['abc', 'cba', 'bca', 'acb'])(
  'replicas evict from the same cache, also if they got its names as %s',
  (names) => {
    const usage = new NameUsage(() => 1);
    for (const name of names) usage.add(`\x01${name}key`, name === 'a' ? 1 : 2, true);
    expect(usage.largestCache).toBe('b');
  },
);

test('a name counts its two kinds of bytes apart, and is forgotten with its last key', () => {
  const usage = new NameUsage(() => 1);
  const state = () => [usage.evictableBytes, usage.evictableBytesOf('a'), usage.largestCache, [...usage.lasting]];
  usage.add('\x01ax', 3, true);
  usage.add('\x01ay', 5, false);
  expect(state()).toEqual([3, 3, 'a', [['a', 5]]]);
  usage.remove('\x01ay', 5);
  usage.remove('\x01ax', 3);
  expect(state()).toEqual([0, 0, '', []]);
});

test('the oldest entry is neither one that was written again nor one that is gone', () => {
  const versions = { '\0d': 4, '\0a': 1, '\0c': 3, '\0b': 2 };
  const usage = new NameUsage((key) => versions[key]);
  for (const key in versions) usage.add(key, 1, true);
  const steps = [() => {}, () => (versions['\0a'] = 5), ...[...'bcd'].map((key) => () => usage.remove(`\0${key}`, 1))];
  expect(steps.map((step) => (step(), usage.oldestOf('')[1])).join('')).toBe('abcda');
});

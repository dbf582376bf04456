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

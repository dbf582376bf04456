import { describe, test } from 'vitest';
import { contention } from './contention.js';

describe.each([1, 2, 3, 4, 5, 6, 7, 8])('seed %i', (seed) => {
  for (const [title, scenario] of Object.entries(contention)) test(title, () => scenario(seed));
});

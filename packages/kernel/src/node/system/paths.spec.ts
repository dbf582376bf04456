import { join } from 'node:path';
import { expect, test } from 'vitest';
import { expandHome } from './paths.js';

test('a leading tilde is the home directory, before either separator', () => {
  const home = join('/home', 'ada');
  expect(['~', '~/a/b', '~\\a\\b'].map((path) => expandHome(path, home))).toEqual([
    home,
    join(home, 'a', 'b'),
    join(home, 'a', 'b'),
  ]);
});

test.each(['~ada/x', 'a/~/b', './~', ''])('"%s" stays as it is', (path) => expect(expandHome(path)).toBe(path));

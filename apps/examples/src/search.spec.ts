import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const source = readFileSync(new URL('search.ts', import.meta.url), 'utf8');
const page = readFileSync(new URL('../SHARDED-SEARCH.md', import.meta.url), 'utf8');
const unindented = (code) => code.replaceAll(/^ +/gm, '');

test('the search has fewer than 40 lines', () => {
  expect(source.trimEnd().split('\n').length).toBeLessThan(40);
});

test('the page shows the code of the search as it is', () => {
  const blocks = Array.from(page.matchAll(/^```ts\n([^]*?)^```/gm), ([, code]) => unindented(code));
  expect(blocks).not.toEqual([]);
  for (const block of blocks) expect(unindented(source)).toContain(block);
});

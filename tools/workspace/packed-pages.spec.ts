import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { published } from './pack.mjs';
import { brokenLinks, packedPage, publishedPage } from './packed-pages.mjs';

const packed = (text: string) => packedPage(text, 'packages/swim', ['dist', 'src', 'TESTING.md']);

test.each([
  '[options](src/core/options.ts)',
  '[tests](TESTING.md#good-to-know) and [limits](#limits)',
  '[Serf](https://example.org/serf)',
  '```js\nhandlers[name](../value)\n```',
])('%j works in the installed package, and stays', (text) => {
  expect(packed(text)).toEqual({ text, examples: [] });
});

test('a linked example is packed with the page', () => {
  expect(packed('[example](../../docs/examples/swim-core.ts)')).toEqual({
    text: '[example](examples/swim-core.ts)',
    examples: ['docs/examples/swim-core.ts'],
  });
});

test.each([
  ['[figures](../../docs/benchmarks.md#serf)', "figures (`docs/benchmarks.md` in Engram's repository)"],
  ['[a test](src/seal.spec.ts)', "a test (`packages/swim/src/seal.spec.ts` in Engram's repository)"],
  ['[`@engram/cluster`](../cluster)', '`@engram/cluster`'],
])('%s leads out of the package, and becomes text', (text, expected) => {
  expect(packed(text).text).toBe(expected);
});

test('a link is broken unless it leads to a packed file or folder', () => {
  const page = '[a](src/index.ts) [b](src) [c](#limits) [d](../cluster) [e](test/bench.ts)';
  expect(brokenLinks(page, ['README.md', 'src/index.ts'])).toEqual(['../cluster', 'test/bench.ts']);
});

test('a published page links to the files of its release', () => {
  expect(publishedPage('[a](API.md#b) [c](../../docs/d.md) [e](#f)', 'packages/swim', 'https://host/v1')).toBe(
    '[a](https://host/v1/packages/swim/API.md#b) [c](https://host/v1/docs/d.md) [e](#f)',
  );
});

test.each(published)('$folder is published with keywords, and installs by name', ({ directory, folder, manifest }) => {
  const page = publishedPage(readFileSync(`${directory}/README.md`, 'utf8'), folder, 'https://host/v1');
  expect(page).toMatch(new RegExp(`^npm install (--global )?${manifest.name}`, 'm'));
  expect(page).not.toMatch(/not on npm|run tarballs/i);
  expect(manifest.keywords.length).toBeGreaterThan(2);
});

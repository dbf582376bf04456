import { expect, test } from 'vitest';
import { brokenLinks, packedPage } from './packed-pages.mjs';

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

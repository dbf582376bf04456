import { describe, expect, test } from 'vitest';
import { brokenLinks } from './broken-links.js';
import { declarationLinksOf, sidebarOf } from './navigation.js';
import { isPage } from './pages.js';
import { failedSearches, tokenize } from './search.js';
import { stagedFiles } from './stage.js';

function staged(contents, sourceUrl?) {
  const files = Object.keys(contents);
  const pages = new Map(files.filter(isPage).map((page) => [page, contents[page]]));
  return stagedFiles({ files, pages, sourceUrl, read: (file) => Buffer.from(contents[file]) });
}

describe('a link of a page', () => {
  test('leads to the README of a directory, and keeps its anchor', () => {
    const files = staged({ 'docs/a.md': '[swim](../packages/swim#limits)', 'packages/swim/README.md': '' });
    expect(files.get('docs/a.md')).toBe('[swim](/packages/swim/index.md#limits)');
  });

  test('leads to a copy of a source file', () => {
    const files = staged({ 'README.md': '[core](src/core.ts)', 'src/core.ts': 'export {};' });
    expect(files.get('index.md')).toBe('[core](/source/src/core.ts.txt)');
    expect(String(files.get('public/source/src/core.ts.txt'))).toContain('export {};');
  });

  test('leads to a list of the files in a directory of sources', () => {
    const files = staged({ 'README.md': '[workflows](.github)', '.github/test.yml': '' });
    expect(files.get('index.md')).toBe('[workflows](/source/github/index.md)');
    expect(files.get('source/github/index.md')).toContain('](/source/github/test.yml.txt)');
  });

  test('leads to the code host instead, if one is given', () => {
    const files = staged({ 'README.md': '[core](src/core.ts)', 'src/core.ts': '' }, 'https://example.org/blob/main');
    expect([...files]).toEqual([['index.md', '[core](https://example.org/blob/main/src/core.ts)']]);
  });

  test('fails the build if its file is missing, also where a code host would show it', () => {
    expect(() => staged({ 'README.md': '[core](gone.ts)' }, 'https://example.org')).toThrow(
      'README.md links to gone.ts',
    );
  });

  test('is not looked for in code', () => {
    const text = '`handlers[kind](event)`\n```js\nhandlers[kind](event);\n```';
    expect(staged({ 'README.md': text }).get('index.md')).toBe(text);
  });
});

describe('the sidebar', () => {
  const itemsOf = (section, pages) =>
    sidebarOf(new Map(Object.entries(pages))).find(({ text }) => text === section).items;

  test('follows the order of the links in the index page, and ends with pages that it does not name', () => {
    const pages = { 'docs/a.md': '# A', 'docs/b.md': '# B', 'README.md': '# Engram\n[b](docs/b.md)' };
    expect(itemsOf('Guides', pages).map(({ text }) => text)).toEqual(['Engram', 'B', 'A']);
  });

  test("lists a package's pages below its README", () => {
    const pages = { 'packages/swim/API.md': '# Reference', 'packages/swim/README.md': '# swim' };
    expect(itemsOf('Libraries', pages)).toMatchObject([
      { link: '/packages/swim/', items: [{ link: '/packages/swim/API' }] },
    ]);
  });
});

test('the declarations of a package are linked from its reference, or else from its README', () => {
  const pages = new Map(['swim/API.md', 'swim/README.md', 'rpc/README.md'].map((page) => [`packages/${page}`, '']));
  const links = declarationLinksOf(['@engram/swim', '@engram/swim/core', '@engram/rpc'], pages);
  expect([...links.keys()]).toEqual(['packages/swim/API.md', 'packages/rpc/README.md']);
  expect(links.get('packages/swim/API.md').match(/\/api\/[^)]+/g)).toEqual([
    '/api/@engram/swim.md',
    '/api/@engram/swim/core.md',
  ]);
});

describe('the search', () => {
  test('looks for a name with underscores as a whole', () => {
    expect(tokenize('503 not_primary')).toEqual(['503', 'not_primary']);
  });

  test('finds such a name by its parts too', () => {
    expect(tokenize('`not_primary`.', 'text')).toEqual(['not_primary', 'not', 'primary']);
  });

  test('fails the build unless the wanted page is among the first three results', () => {
    const failuresAt = (rank) =>
      failedSearches(() => [...Array(rank - 1).fill('/other.html'), '/packages/cluster/LOCKS.html#leases']);
    expect(failuresAt(3).join()).not.toContain('leader election');
    expect(failuresAt(4).join()).toContain('leader election');
  });
});

describe('the check of the built site', () => {
  function check(link) {
    const contents = { 'index.html': `<a href="${link}">`, 'docs/index.html': '<h2 id="limits">' };
    return brokenLinks({ base: '/manual/', files: Object.keys(contents), read: (file) => contents[file] });
  }

  test.each(['/manual/docs/', './docs/index.html#limits', 'https://example.org/gone'])('accepts %s', (link) => {
    expect(check(link)).toEqual([]);
  });

  test.each([
    ['a missing page', '/manual/gone.html'],
    ['a missing anchor', '/manual/docs/#gone'],
    ['an anchor of another page', '#limits'],
    ['a path outside the base', '/others/docs/'],
  ])('reports %s', (_, link) => {
    expect(check(link)).toEqual([`index.html links to ${link}, which does not exist.`]);
  });
});

import { describe, expect, test } from 'vitest';
import { brokenLinks } from './broken-links.js';
import { sidebarOf } from './navigation.js';
import { isPage } from './pages.js';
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

/** The sidebar. It follows from the directories and from the order of the links in index pages, so a new page needs no entry. */
import { posix } from 'node:path';
import { pagesLinkedFrom, titleOf, urlOf, type Pages } from './pages.js';

export interface Item {
  readonly text: string;
  readonly link?: string;
  readonly items?: readonly Item[];
  readonly collapsed?: boolean;
}

interface Section {
  readonly text: string;
  readonly pattern: RegExp;
  /** The page whose links give the order. Pages that it does not link to come last. */
  readonly index: string;
  readonly collapsed: boolean;
}

const otherPackages = /^packages\/(?:embedder|engine|kernel|memory|peers|rpc)\//;
const references =
  /^docs\/(?:benchmarks|configuration|conventions|glossary|guarantees|metrics|platforms|recall-quality)\.md$/;

/** A page belongs to the last section that matches it. */
const sections: readonly Section[] = [
  { text: 'Guides', pattern: /^/, index: 'README.md', collapsed: false },
  { text: 'Libraries', pattern: /^packages\//, index: 'README.md', collapsed: false },
  { text: 'Programs', pattern: /^apps\//, index: 'README.md', collapsed: false },
  { text: 'Operations', pattern: /^docs\/operations\//, index: 'docs/operations/README.md', collapsed: true },
  { text: 'Reference', pattern: references, index: 'README.md', collapsed: true },
  { text: 'Other packages', pattern: otherPackages, index: 'README.md', collapsed: true },
  { text: 'Design', pattern: /^docs\/design\/|^ARCHITECTURE\.md$/, index: 'ARCHITECTURE.md', collapsed: true },
  { text: 'Project', pattern: /^(?:CONTRIBUTING|CHANGELOG)\.md$/, index: 'README.md', collapsed: true },
];

export function sidebarOf(pages: Pages): Item[] {
  return sections.map((section) => {
    const members = [...pages.keys()].filter(
      (page) => sections.findLast(({ pattern }) => pattern.test(page)) === section,
    );
    const ordered = inOrderOfLinks(members, section.index, pages);
    const topLevel = ordered.filter((page) => readmeAbove(page, pages) === undefined);
    const items = topLevel.map((page) => itemWithSubpages(page, pages));
    return { text: section.text, collapsed: section.collapsed, items };
  });
}

/** The README of the package that a page belongs to. Undefined for that README itself, and outside packages. */
function readmeAbove(page: string, pages: Pages): string | undefined {
  const folder = /^(?:packages|apps)\/[^/]+/.exec(page)?.[0];
  if (folder === undefined) return undefined;
  const readme = posix.join(folder, 'README.md');
  return readme !== page && pages.has(readme) ? readme : undefined;
}

function inOrderOfLinks(members: readonly string[], index: string, pages: Pages): string[] {
  const order = new Set([index, ...pagesLinkedFrom(index, pages), ...members]);
  return [...order].filter((page) => members.includes(page));
}

function itemWithSubpages(page: string, pages: Pages): Item {
  const subpages = [...pages.keys()].filter((each) => readmeAbove(each, pages) === page);
  if (subpages.length === 0) return itemOf(page, pages);
  const items = inOrderOfLinks(subpages, page, pages).map((each) => itemOf(each, pages));
  return { ...itemOf(page, pages), collapsed: true, items };
}

function itemOf(page: string, pages: Pages): Item {
  return { text: titleOf(page, pages.get(page) ?? ''), link: urlOf(page) };
}

/**
 * Ends the reference of each package with links to its generated declarations, so that the sidebar needs no second reference.
 * A package without an `API.md` has them in its README.
 *
 * @param entryPoints Import paths, such as `@engram/swim/core`.
 */
export function declarationLinksOf(entryPoints: readonly string[], pages: Pages): Map<string, string> {
  const folderOf = (entryPoint: string): string => `packages/${entryPoint.split('/')[1]}`;
  const sections = new Map<string, string>();
  for (const folder of new Set(entryPoints.map(folderOf))) {
    const own = entryPoints.filter((each) => folderOf(each) === folder);
    const links = own.map((each) => `- [\`${each}\`](/api/${each}.md)\n`);
    const page = pages.has(`${folder}/API.md`) ? `${folder}/API.md` : `${folder}/README.md`;
    sections.set(page, `\n## Type declarations\n\n${links.join('')}`);
  }
  return sections;
}

/** Which files of the repository are pages of the site, and where their links lead there. */
import { posix } from 'node:path';

/** A page's path in the repository, with its Markdown. */
export type Pages = ReadonlyMap<string, string>;

const codeOrLink = /```[^]*?```|`[^`\n]*`|\]\(([^)\s]+)\)/g;
const picture = /\.(?:png|svg|jpe?g|gif|webp)$/;

/** Markdown files are pages, except those that describe the data of tests and benchmarks. */
export function isPage(file: string): boolean {
  return file.endsWith('.md') && !/^tools\/|\/test\//.test(file);
}

export function isPicture(file: string): boolean {
  return picture.test(file);
}

/** The path of a page among the generator's input. A README is the index of its directory. */
export function sitePathOf(page: string): string {
  return page.replace(/(^|\/)README\.md$/, '$1index.md');
}

/** The URL of a page, from the root of the site. */
export function urlOf(page: string): string {
  return `/${sitePathOf(page).replace(/(?:(?<![^/])index)?\.md$/, '')}`;
}

export function titleOf(page: string, text: string): string {
  return /^# (.+)$/m.exec(text)?.[1]?.replaceAll('`', '') ?? page;
}

/** The anchor that GitHub gives a heading, so that one link works there and on the site. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}_\- ]/gu, '')
    .replaceAll(' ', '-');
}

/** Replaces each link into the repository. `resolve` gets the target's path from the root, without the anchor. */
export function withLinks(page: string, text: string, resolve: (target: string) => string): string {
  return text.replaceAll(codeOrLink, (whole, link: string | undefined) => {
    if (link === undefined || /^(?:[a-z]+:|#)/.test(link)) return whole;
    const [path = '', anchor] = link.split('#');
    const target = posix.join(posix.dirname(page), path).replace(/\/$/, '');
    return `](${resolve(target)}${anchor === undefined ? '' : `#${anchor}`})`;
  });
}

/** The page that a link shows, which for a directory is its README. Undefined if the target is no page. */
export function pageAt(target: string, pages: Pages): string | undefined {
  return [target, posix.join(target, 'README.md')].find((path) => pages.has(path));
}

/** The pages that a page links to, in the order of its links. */
export function pagesLinkedFrom(page: string, pages: Pages): string[] {
  const targets: string[] = [];
  withLinks(page, pages.get(page) ?? '', (target) => {
    targets.push(target);
    return target;
  });
  return targets.flatMap((target) => pageAt(target, pages) ?? []);
}

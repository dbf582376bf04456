/** Checks the links of the finished HTML, so it covers the navigation and the API reference as well as the manual. */

export interface BuiltSite {
  /** The path at which the site is served, with a slash at both ends. */
  readonly base: string;
  /** The paths of all files, from the root of the site. */
  readonly files: readonly string[];
  read(file: string): string;
}

const origin = 'https://site.invalid';

/** One line for each link whose file or anchor the site lacks. Links to other sites are not followed. */
export function brokenLinks(site: BuiltSite): string[] {
  const files = new Set(site.files);
  const pages = site.files.filter((file) => file.endsWith('.html'));
  const anchors = new Map(pages.map((page) => [page, attributeValues(site.read(page), 'id')]));

  function hasTarget(url: URL): boolean {
    if (url.origin !== origin) return true;
    if (!url.pathname.startsWith(site.base)) return false;
    const file = decodeURIComponent(url.pathname.replace(/\/$/, '/index.html').slice(site.base.length));
    if (url.hash === '') return files.has(file);
    return anchors.get(file)?.has(decodeURIComponent(url.hash.slice(1))) === true;
  }

  return pages.flatMap((page) => {
    const links = attributeValues(site.read(page), 'href|src');
    const broken = [...links].filter((link) => !hasTarget(new URL(link, origin + site.base + page)));
    return broken.map((link) => `${page} links to ${link}, which does not exist.`);
  });
}

function attributeValues(html: string, names: string): Set<string> {
  const attribute = new RegExp(`\\s(?:${names})="([^"]*)"`, 'g');
  const tags = html.match(/<[a-z][^<>]*>/g) ?? [];
  return new Set(tags.flatMap((tag) => Array.from(tag.matchAll(attribute), (match) => match[1]!)));
}

/**
 * How the site's search splits and ranks. VitePress sends the source text of `tokenize` and `boostDocument` to the browser, so
 * they can use nothing else of this file.
 */

/** A name such as `not_primary` stays one term, because its parts are on almost every page. */
export function tokenize(text: string, field?: string): string[] {
  const terms: string[] = text.match(/[\p{L}\p{N}_]+/gu) ?? [];
  const isQuery = field === undefined;
  if (isQuery) return terms;
  // A search for `lag` should still find `engram_replication_lag_seconds`.
  const parts = terms.filter((term) => term.includes('_')).flatMap((term) => term.split('_'));
  return [...terms, ...parts];
}

/** Guides and references come before generated declarations, design pages and the changelog. */
export function boostDocument(id: string): number {
  if (id.includes('/api/@')) return 0.3;
  return /\/(?:docs\/design\/|ARCHITECTURE|CHANGELOG)/.test(id) ? 0.5 : 1;
}

/** Searches in the field's words, each with the page that must be among the first three results. */
const wantedPages: Readonly<Record<string, string>> = {
  'leader election': 'packages/cluster/LOCKS.html',
  'distributed lock': 'packages/cluster/LOCKS.html',
  not_primary: 'packages/replication/API.html',
  openLog: 'packages/replication/API.html',
  openCluster: 'packages/cluster/OPEN-CLUSTER.html',
  ENGRAM_EVENT_LOOP_BLOCKED: 'packages/swim/API.html',
  engram_replication_lag_seconds: 'docs/metrics.html',
};

/**
 * One line for each search that misses its page.
 * @param search Returns the URLs of the results, best first.
 */
export function failedSearches(search: (query: string) => string[]): string[] {
  return Object.entries(wantedPages).flatMap(([query, page]) => {
    const first = search(query).slice(0, 3);
    if (first.some((url) => url.includes(page))) return [];
    return [`A search for "${query}" does not find ${page}, but: ${first.join(', ')}`];
  });
}

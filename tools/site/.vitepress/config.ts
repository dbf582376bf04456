/** The settings of VitePress. `../main.ts` prepares the files in `dist` that they name. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig, type MarkdownRenderer } from 'vitepress';
import { anchorOf } from '../pages.js';
import { boostDocument, tokenize } from '../search.js';
import { writeApiPages } from './api-pages.js';

const inWork = (path: string): string => fileURLToPath(new URL(`../dist/${path}`, import.meta.url));

const { base, nav, sidebar } = JSON.parse(readFileSync(inWork('manual.json'), 'utf8'));
await writeApiPages(inWork('api.json'), inWork('pages/api'));

/** Shows each block of `mermaid` with the theme's component `Diagram`. */
function renderDiagrams(markdown: MarkdownRenderer): void {
  const renderCode = markdown.renderer.rules.fence!;
  markdown.renderer.rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index]!;
    if (info !== 'mermaid') return renderCode(tokens, index, ...rest);
    return `<Diagram source="${markdown.utils.escapeHtml(content)}" />`;
  };
}

/** Keeps Vue from evaluating `{{ … }}` in inline code. */
function keepInlineCode(markdown: MarkdownRenderer): void {
  markdown.renderer.rules.code_inline = (tokens, index) =>
    `<code v-pre>${markdown.utils.escapeHtml(tokens[index]!.content)}</code>`;
}

/** In the API reference, headings of levels 4 and 6 are "Parameters", "Returns" and the like, which nobody searches for. */
function searchableHtml(source: string, page: { relativePath: string }, markdown: MarkdownRenderer): string {
  if (page.relativePath.startsWith('source/')) return '';
  const html = markdown.render(source, page);
  return page.relativePath.startsWith('api/') ? html.replaceAll(/<h([46]) .*?<\/h\1>/g, '') : html;
}

export default defineConfig({
  title: 'Engram',
  description: 'Libraries for building clusters in Node.js, and a memory server.',
  base,
  srcDir: inWork('pages'),
  outDir: inWork('site'),
  cacheDir: inWork('cache'),
  // `../broken-links.ts` checks the links, with their anchors. VitePress would also reject links to a reader's own server.
  ignoreDeadLinks: true,
  metaChunk: true,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: {
    anchor: { slugify: anchorOf },
    // Braces at the end of a line are text, as on GitHub.
    attrs: { disable: true },
    config: (markdown) => markdown.use(renderDiagrams).use(keepInlineCode),
  },
  // The search index is one large file, which loads only when a reader searches.
  vite: { build: { chunkSizeWarningLimit: 4_000 } },
  themeConfig: {
    nav,
    sidebar,
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        _render: searchableHtml,
        miniSearch: { options: { tokenize }, searchOptions: { boostDocument } },
      },
    },
  },
});

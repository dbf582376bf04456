/**
 * `npm run site`: builds the manual and the API reference into one static site, and fails if a link is broken or a common
 * search misses its page.
 *
 * `--base /PATH/` is the path at which the site will be served. `--source-url URL` is where a code host shows the files of
 * the repository. Without it, the site gets copies of the files that its pages link to.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { projectFiles } from '../workspace/checkout.mjs';
import { brokenLinks } from './broken-links.js';
import { declarationLinksOf, sidebarOf, type Item } from './navigation.js';
import { isPage, sitePathOf } from './pages.js';
import { boostDocument, failedSearches, tokenize } from './search.js';
import { stagedFiles } from './stage.js';

const here = import.meta.dirname;
const root = join(here, '../..');
const work = join(here, 'dist');
const output = join(work, 'site');

const { values } = parseArgs({ options: { base: { type: 'string', default: '/' }, 'source-url': { type: 'string' } } });
const base = posix.join('/', values.base, '/');

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}

function runNode(file: string, ...args: string[]): void {
  const { status } = spawnSync(process.execPath, [file, ...args], { stdio: 'inherit' });
  if (status !== 0) fail(`${relative(root, file)} has failed. Its messages are above.`);
}

function modifiedAt(file: string): number {
  return statSync(join(here, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** The generator has a manifest of its own, so that `npm start` and `npm test` do not install it. */
function installGenerator(): void {
  if (modifiedAt('node_modules/.package-lock.json') >= modifiedAt('package-lock.json')) return;
  const command = 'npm ci --ignore-scripts --no-audit --no-fund --loglevel=error';
  const { status } = spawnSync(command, { cwd: here, stdio: 'inherit', shell: true });
  if (status !== 0) fail('npm ci has failed in tools/site. Its message is above.');
}

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(work, path)), { recursive: true });
  writeFileSync(join(work, path), content);
}

function readJson<Content>(path: string): Content {
  return JSON.parse(readFileSync(path, 'utf8'));
}

function topBar(): Item[] {
  const { version } = readJson<{ version: string }>(join(root, 'apps/server/package.json'));
  const sourceUrl = values['source-url'];
  const release = { text: `Version ${version}`, link: '/CHANGELOG' };
  return sourceUrl === undefined ? [release] : [release, { text: 'Source code', link: sourceUrl }];
}

function stageManual(): void {
  const read = (file: string): Buffer => readFileSync(join(root, file));
  const files = projectFiles();
  const pages = new Map(files.filter(isPage).map((page) => [page, read(page).toString()]));
  const staged = stagedFiles({ files, pages, read, sourceUrl: values['source-url'] });
  const modules = readJson<{ children: { name: string }[] }>(join(work, 'api.json')).children;
  const entryPoints = modules.map(({ name }) => name);
  for (const [page, links] of declarationLinksOf(entryPoints, pages)) {
    const path = sitePathOf(page);
    staged.set(path, `${staged.get(path)}${links}`);
  }
  for (const [path, content] of staged) write(`pages/${path}`, content);
  write('pages/public/mermaid.js', readFileSync(join(here, 'node_modules/mermaid/dist/mermaid.min.js')));
  write('manual.json', JSON.stringify({ base, nav: topBar(), sidebar: sidebarOf(pages) }));
}

function checkLinks(): void {
  const files = readdirSync(output, { recursive: true, encoding: 'utf8' }).map((file) => file.replaceAll('\\', '/'));
  const broken = brokenLinks({ base, files, read: (file) => readFileSync(join(output, file), 'utf8') });
  if (broken.length > 0) fail(broken.join('\n'));
}

/** Asks the built index, with the settings of VitePress' search box. */
async function checkSearches(): Promise<void> {
  const { default: MiniSearch } = await import('minisearch');
  const chunks = join(output, 'assets/chunks');
  const file = readdirSync(chunks).find((name) => name.startsWith('@localSearchIndex'));
  if (file === undefined) fail('The site has no search index.');
  const { default: json } = await import(pathToFileURL(join(chunks, file)).href);
  const index = MiniSearch.loadJSON(json, {
    fields: ['title', 'titles', 'text'],
    tokenize,
    searchOptions: { fuzzy: 0.2, prefix: true, boost: { title: 4, text: 2, titles: 1 }, boostDocument },
  });
  const failed = failedSearches((query) => index.search(query).map(({ id }) => id));
  if (failed.length > 0) fail(failed.join('\n'));
}

installGenerator();
rmSync(work, { recursive: true, force: true });
runNode(join(root, 'tools/workspace/docs/api-reference.mjs'), '--json', join(work, 'api.json'));
stageManual();
runNode(join(here, 'node_modules/vitepress/bin/vitepress.js'), 'build', here);
checkLinks();
await checkSearches();

const directory = relative(root, output);
console.log(`The site is in ${directory}, and has no broken link. To browse it, run:`);
console.log(`npx vite preview --outDir ${directory} --base ${base}`);

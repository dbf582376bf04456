/**
 * `npm run site`: builds the manual and the API reference into one static site, and fails if a link is broken.
 *
 * `--base /PATH/` is the path at which the site will be served. `--source-url URL` is where a code host shows the files of
 * the repository. Without it, the site gets copies of the files that its pages link to.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { projectFiles } from '../workspace/checkout.mjs';
import { brokenLinks } from './broken-links.js';
import { sidebarOf } from './navigation.js';
import { isPage } from './pages.js';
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

function stageManual(): void {
  const read = (file: string): Buffer => readFileSync(join(root, file));
  const files = projectFiles();
  const pages = new Map(files.filter(isPage).map((page) => [page, read(page).toString()]));
  const staged = stagedFiles({ files, pages, read, sourceUrl: values['source-url'] });
  for (const [path, content] of staged) write(`pages/${path}`, content);
  write('pages/public/mermaid.js', readFileSync(join(here, 'node_modules/mermaid/dist/mermaid.min.js')));
  write('manual.json', JSON.stringify({ base, sidebar: sidebarOf(pages) }));
}

function checkLinks(): void {
  const files = readdirSync(output, { recursive: true, encoding: 'utf8' }).map((file) => file.replaceAll('\\', '/'));
  const broken = brokenLinks({ base, files, read: (file) => readFileSync(join(output, file), 'utf8') });
  if (broken.length > 0) fail(broken.join('\n'));
}

installGenerator();
rmSync(work, { recursive: true, force: true });
stageManual();
runNode(join(root, 'tools/workspace/docs/api-reference.mjs'), '--json', join(work, 'api.json'));
runNode(join(here, 'node_modules/vitepress/bin/vitepress.js'), 'build', here);
checkLinks();

const directory = relative(root, output);
console.log(`The site is in ${directory}, and has no broken link. To browse it, run:`);
console.log(`npx vite preview --outDir ${directory} --base ${base}`);

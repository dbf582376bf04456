/**
 * `npm run tarballs -- swim gossip` packs every package into `tarballs/`, and prints the line that installs the named ones with
 * npm, and the same for pnpm and Yarn. Without names it prints the lines of each package, with `--quiet` none. Needs the build.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { quoteCommand } from '@engram/kernel/internal/node';
import { root } from './ensure-installed.mjs';
import { lock, lockedDependencies, pack, published } from './pack.mjs';
import { requireBuild } from './require-build.mjs';

const directory = join(root, 'tarballs');
const record = join(directory, 'packed.json');
const isOurs = (name) => name.startsWith('@engram/');

/**
 * Turns the dependencies on our own packages into optional peers, the only kind that no package manager fetches from a registry.
 * The install line names their tarballs, so a project has one copy of each.
 */
function withoutRegistry(manifest) {
  const dependencies = Object.entries(manifest.dependencies ?? {});
  const ours = dependencies.filter(([name]) => isOurs(name));
  if (ours.length === 0) return manifest;
  return {
    ...manifest,
    dependencies: Object.fromEntries(dependencies.filter(([name]) => !isOurs(name))),
    peerDependencies: { ...manifest.peerDependencies, ...Object.fromEntries(ours) },
    peerDependenciesMeta: {
      ...manifest.peerDependenciesMeta,
      ...Object.fromEntries(ours.map(([name]) => [name, { optional: true }])),
    },
  };
}

/**
 * @param {'npm' | 'pnpm' | 'yarn'} manager
 * @param {readonly string[]} names `swim` or `@engram/swim`
 * @returns {string[]} the arguments with which it installs these packages, and those of ours that they need
 */
export function installArguments(manager, names) {
  const wanted = names.map(packageNamed);
  const needed = wanted.flatMap(({ folder }) => lockedDependencies(folder, lock));
  const ours = new Set([...wanted, ...needed.filter(({ name }) => isOurs(name)).map(({ name }) => packageNamed(name))]);
  const files = [...ours].map(({ manifest: { name, version } }) =>
    join(directory, `${name.slice(1).replace('/', '-')}-${version}.tgz`),
  );
  if (manager === 'npm') return ['install', ...files];
  if (manager === 'yarn') return ['add', ...files];
  // pnpm fails on an install script that it was not told about.
  const scripted = new Set(needed.filter(({ hasInstallScript }) => hasInstallScript).map(({ name }) => name));
  return ['add', ...[...scripted].map((name) => `--allow-build=${name}`), ...files];
}

/** @returns {{ manifest: object, file: string, contents: string[] }[]} what was packed from the present sources */
export function readTarballs() {
  const { builds, packed } = existsSync(record) ? JSON.parse(readFileSync(record, 'utf8')) : {};
  if (builds !== currentBuilds())
    throw new Error('The tarballs are missing or older than the build. Run `npm run tarballs` first.');
  return packed.map((one) => ({ ...one, file: join(directory, one.file) }));
}

function currentBuilds() {
  return published.map((one) => requireBuild(one.directory)).join();
}

function packageNamed(name) {
  const found = published.find(({ manifest }) => [name, `@engram/${name}`].includes(manifest.name));
  if (found) return found;
  throw new Error(
    `There is no package "${name}". Choose from: ${published.map(({ folder }) => basename(folder)).join(' ')}.`,
  );
}

function installLines(names) {
  const lineOf = (words) => quoteCommand(words, process.platform === 'win32' ? 'cmd' : 'sh');
  const lines = ['npm', 'pnpm', 'yarn'].map((manager) => lineOf([manager, ...installArguments(manager, names)]));
  return `# ${names.join(', ')}: in your project, run one of these lines\n${lines.join('\n')}\n`;
}

function main() {
  const { values, positionals } = parseArgs({ options: { quiet: { type: 'boolean' } }, allowPositionals: true });
  const groups = positionals.length > 0 ? [positionals] : published.map(({ manifest }) => [manifest.name]);
  const lines = groups.map(installLines);
  // Tarballs of other versions stay: a project may have been installed from them.
  mkdirSync(directory, { recursive: true });
  rmSync(record, { force: true });
  const packed = pack(directory, { adapt: withoutRegistry }).map((one) => ({ ...one, file: basename(one.file) }));
  writeFileSync(record, JSON.stringify({ builds: currentBuilds(), packed }));
  if (!values.quiet) console.log(lines.join('\n'));
}

if (process.argv[1] === import.meta.filename) {
  try {
    main();
  } catch (error) {
    console.error(error.message);
    process.exitCode = 1;
  }
}

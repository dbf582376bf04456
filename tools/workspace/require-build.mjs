/**
 * Refuses to pack a package whose `dist` is missing or was built from other sources. It is the `prepack` script of
 * every package. Each build stores the digest of its sources in `.built`. Modification times are not sufficient:
 * after a change of branch and back, the sources are newer than a build that still matches, and the build cache does
 * not touch that build.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { isLitter } from './checkout.mjs';

/** @param {string} directory of the package */
export function recordBuild(directory) {
  writeFileSync(join(directory, '.built'), digestOfSources(directory));
}

/**
 * @param {string} directory of the package
 * @returns {string} the digest of its sources
 */
export function requireBuild(directory) {
  const stamp = join(directory, '.built');
  const built = existsSync(join(directory, 'dist')) && existsSync(stamp);
  const digest = digestOfSources(directory);
  if (built && readFileSync(stamp, 'utf8') === digest) return digest;
  const { name } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));
  throw new Error(
    `${name} cannot be packed: ${built ? 'its sources have changed since it was built' : 'it is not built'}. Run \`npm run build\` at the root, then pack again.`,
  );
}

function digestOfSources(directory) {
  const digest = createHash('sha256');
  // The page of the server is built from a folder of its own, because it runs in browsers.
  const sources = [directory, ...bundledPackages(directory)]
    .flatMap((each) => [join(each, 'src'), join(each, 'page')])
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && !isLitter(entry.name) && !/\.(spec|laws)\.ts$/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name));
  for (const file of sources.sort())
    digest
      .update(`${relative(directory, file)}\0`)
      .update(readFileSync(file))
      .update('\0');
  return digest.digest('hex');
}

/** The directories of the private packages that are part of a build. */
function bundledPackages(directory) {
  const manifestIn = (each) => JSON.parse(readFileSync(join(each, 'package.json'), 'utf8'));
  return Object.keys(manifestIn(directory).devDependencies ?? {})
    .filter((name) => name.startsWith('@engram/'))
    .map((name) => join(directory, '../../packages', name.slice('@engram/'.length)))
    .filter((each) => manifestIn(each).private);
}

if (process.argv[1] === import.meta.filename) {
  try {
    requireBuild(process.cwd());
  } catch (error) {
    console.error(error.message);
    process.exitCode = 1;
  }
}

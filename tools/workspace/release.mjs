/**
 * Prepares a release: `npm run release -- minor`, or `major`, `patch`, `1.2.3`. With `--dry-run` it only shows the
 * changes.
 *
 * Every package and application gets the new version, and so do their dependencies on each other and the lock file.
 * The "Unreleased" section of CHANGELOG.md becomes the section of the version. Nothing is committed or published.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from './ensure-installed.mjs';

const UNRELEASED = '## [Unreleased]\n';

/**
 * @param {string} changelog in the format of https://keepachangelog.com
 * @param {string} date `2026-12-24`
 * @returns {string} the changelog with a section for the version and an empty "Unreleased" section
 */
export function releaseChanges(changelog, version, date) {
  const [before, after] = changelog.split(UNRELEASED);
  if (after === undefined)
    throw new Error(`CHANGELOG.md has no line "${UNRELEASED.trim()}". Put it above the section of the latest version.`);
  if (!/^- /m.test(after.split(/^## /m)[0])) {
    throw new Error(
      'CHANGELOG.md has no entry under "Unreleased". Describe there what a user of this version will notice; `git log` helps.',
    );
  }
  return `${before}${UNRELEASED}\n## [${version}] - ${date}\n${after}`;
}

async function main() {
  const { values, positionals } = parseArgs({
    options: { 'dry-run': { type: 'boolean', default: false } },
    allowPositionals: true,
  });
  const dryRun = values['dry-run'];
  const [specifier] = positionals;
  if (positionals.length !== 1 || !/^(major|minor|patch|\d+\.\d+\.\d+(-[\w.]+)?)$/.test(specifier)) {
    throw new Error(
      'Which version? Use `npm run release -- minor`, or major, patch, or the version itself, such as 1.2.3.',
    );
  }
  const file = join(root, 'CHANGELOG.md');
  const changelog = readFileSync(file, 'utf8');
  try {
    releaseChanges(changelog, specifier, '');
    if (execFileSync('git', ['status', '--porcelain'], { cwd: root, encoding: 'utf8' }) !== '') {
      throw new Error('There are uncommitted changes. Commit or stash them, so that the release has its own commit.');
    }
  } catch (error) {
    if (!dryRun) throw error;
    console.log(`A release would be refused now: ${error.message}`);
  }

  // Keeps the addresses of private registries out of the lock file.
  process.env.npm_config_omit_lockfile_registry_resolved = 'true';
  const { releaseVersion } = await import('nx/release');
  const { workspaceVersion } = await releaseVersion({
    specifier,
    dryRun,
    gitCommit: false,
    gitTag: false,
    stageChanges: false,
  });
  if (!dryRun) writeFileSync(file, releaseChanges(changelog, workspaceVersion, new Date().toISOString().slice(0, 10)));

  console.log(`
${dryRun ? 'This would be' : 'This is'} version ${workspaceVersion}.${dryRun ? ' Nothing was changed.' : ''} Then:

  npm run test:full
  git commit --all --message "Release ${workspaceVersion}" && git tag v${workspaceVersion}

CONTRIBUTING.md says how it is published.`);
}

if (process.argv[1] === import.meta.filename) {
  await main().catch((error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
}

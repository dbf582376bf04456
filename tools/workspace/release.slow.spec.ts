import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { releaseChanges } from './release.mjs';
import { packageFolders } from './checkout.mjs';

const root = resolve(import.meta.dirname, '../..');

test('the unreleased changes become the section of the version, above the older ones', () => {
  const changelog =
    '# Changelog\n\n## [Unreleased]\n\n### Fixed\n\n- A cat was a dog.\n\n## [1.0.0] - 2026-11-01\n\n- The first cat.\n';
  expect(releaseChanges(changelog, '1.1.0', '2026-12-24')).toBe(
    '# Changelog\n\n## [Unreleased]\n\n## [1.1.0] - 2026-12-24\n\n### Fixed\n\n- A cat was a dog.\n\n## [1.0.0] - 2026-11-01\n\n- The first cat.\n',
  );
});

test('a version without changes for users is not released', () => {
  expect(() => releaseChanges('## [Unreleased]\n\n## [1.0.0] - 2026-11-01\n\n- The first cat.\n', '1.1.0', '')).toThrow(
    'has no entry under "Unreleased"',
  );
});

test('a dry run prints the next version of every package and application, and changes nothing', () => {
  const manifests = packageFolders().map((folder) => join(folder, 'package.json'));
  const before = manifests.map((file) => readFileSync(join(root, file), 'utf8'));
  const env = { ...process.env, NX_DAEMON: 'false', NO_COLOR: '1', FORCE_COLOR: '0' };
  const said = execFileSync(process.execPath, ['tools/workspace/release.mjs', '77.0.0', '--dry-run'], {
    cwd: root,
    encoding: 'utf8',
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  for (const file of manifests) expect(said).toContain(`New version 77.0.0 written to manifest: ${file}`);
  expect(said).toContain('This would be version 77.0.0. Nothing was changed.');
  expect(manifests.map((file) => readFileSync(join(root, file), 'utf8'))).toEqual(before);
});

test('`nx release --dry-run` needs no tag, and does not write the changelog', () => {
  const nx = createRequire(import.meta.url).resolve('nx/bin/nx.js');
  const said = execFileSync(process.execPath, [nx, 'release', '77.0.0', '--dry-run', '--skip-publish'], {
    cwd: root,
    encoding: 'utf8',
    env: { ...process.env, NX_DAEMON: 'false', NO_COLOR: '1', FORCE_COLOR: '0' },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  expect(said).toContain('New version 77.0.0');
  expect(said).not.toContain('CHANGELOG.md');
});

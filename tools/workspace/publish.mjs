/**
 * Packs the build and publishes it: `node tools/workspace/publish.mjs URL_OF_THE_REPOSITORY [options of npm publish]`.
 * A package follows those that it needs, so whatever is published can be installed. After a failure, run it again.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { inDependencyOrder, pack } from './pack.mjs';

const [repository = '', ...options] = process.argv.slice(2);
if (!/^https:\/\/[^/\s]+\/\S+$/.test(repository)) {
  console.error('Usage: node tools/workspace/publish.mjs https://HOST/OWNER/REPOSITORY [options of npm publish]');
  process.exit(2);
}

const cwd = mkdtempSync(join(tmpdir(), 'engram-publish-'));
const npm = (args, stdio) =>
  spawnSync('npm', [...args, ...options], { cwd, stdio, encoding: 'utf8', shell: process.platform === 'win32' });
try {
  const packed = pack(cwd, { repository: repository.replace(/(\.git)?\/?$/, '') });
  for (const { manifest, file } of inDependencyOrder(packed)) {
    const release = `${manifest.name}@${manifest.version}`;
    if (npm(['view', release, 'version'], 'pipe').stdout.trim() === manifest.version)
      console.log(`${release} is published already`);
    else if (npm(['publish', `./${basename(file)}`], 'inherit').status !== 0)
      throw new Error(`npm refused ${release}. Correct what it reports above, and run this command again.`);
  }
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
} finally {
  rmSync(cwd, { recursive: true, force: true });
}

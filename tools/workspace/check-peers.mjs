/**
 * `npm run test:peers`: each range of a peer dependency must admit that package's newest release. Otherwise npm refuses to install
 * our package beside it, even if the peer is optional.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, run } from './check.mjs';
import { packageFolders } from './checkout.mjs';

const root = join(import.meta.dirname, '../..');

async function versionsOf(wanted) {
  const shell = process.platform === 'win32';
  const { status, stdout, stderr } = await run('npm', ['view', shell ? `"${wanted}"` : wanted, 'version', '--json'], {
    shell,
  });
  if (status !== 0) throw new Error(`npm view ${wanted} failed:\n${stderr}`);
  return [JSON.parse(stdout)].flat();
}

for (const folder of packageFolders(root)) {
  const { peerDependencies = {} } = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'));
  for (const [peer, range] of Object.entries(peerDependencies)) {
    if (peer.startsWith('@engram/')) continue;
    const [newest] = await versionsOf(`${peer}@latest`);
    expect(
      `${folder} admits ${peer} ${newest}`,
      (await versionsOf(`${peer}@${range}`)).includes(newest),
      `Its range is ${range}. Run its tests with the new release, and then widen the range.`,
    );
  }
}

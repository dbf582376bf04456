import { mkdirSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { bundle, preloading } from '../bundle.js';

/**
 * The variables that put a process on Linux, and all that it starts, under the rules of another system. The files that
 * this process has open count as open too.
 *
 * @param scratch The rules about names and open files apply in this directory. A path without symbolic links.
 */
export async function imitating(system: 'macos' | 'windows', scratch: string): Promise<Record<string, string>> {
  mkdirSync(join(scratch, 'processes'));
  writeFileSync(join(scratch, 'processes', String(process.pid)), '');
  const fromCluster = createRequire(new URL('../../../../packages/cluster/', import.meta.url));
  return {
    NODE_OPTIONS: preloading(await bundle(`imitations/${system}`, scratch)),
    IMITATION_DIRECTORY: scratch,
    IMITATION_LOCK_ADD_ON: fromCluster.resolve(
      `fs-native-extensions/prebuilds/linux-${process.arch}/fs-native-extensions.node`,
    ),
  };
}

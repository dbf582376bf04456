/** Takes the lock of a file, prints the outcome, and holds it until the process is killed. */
import childProcess from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
import { lockForWriting } from '../src/node/system/writer-lock.js';

const [file, image] = process.argv.slice(2);
if (image === 'without flock') {
  const { spawn } = childProcess;
  Object.assign(childProcess, { spawn: (name: string, ...rest: []) => spawn(`${name}-is-missing`, ...rest) });
  syncBuiltinESMExports();
}
try {
  await lockForWriting(file!, 'The directory');
  console.log('holds it');
  setTimeout(() => undefined, 300_000);
} catch (error) {
  console.log(`${(error as { code?: string }).code}: ${(error as Error).message}`);
}

/**
 * Runs in each worker of Vitest before its tests. The worker leaves the checkout, where `npm start` keeps its `./data`, and cannot
 * reach a server that the user runs on a default port.
 */
import { randomUUID } from 'node:crypto';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { defaultPorts, refusePorts } from './refuse-ports.js';

const scratch = process.env['TEST_SCRATCH'];
if (scratch === undefined) throw new Error('This configuration of Vitest must call useScratchHome().');

// Vitest runs a setup file again for each test file.
const isIsolated = Symbol.for('engram.isolated-worker');
if (!Reflect.has(globalThis, isIsolated)) {
  Reflect.set(globalThis, isIsolated, true);
  const directory = join(scratch, `work-${randomUUID()}`);
  mkdirSync(directory);
  // A program that a test passes to `node --eval` resolves its imports from the working directory.
  symlinkSync(join(import.meta.dirname, '../../node_modules'), join(directory, 'node_modules'), 'junction');
  process.chdir(directory);
  refusePorts(defaultPorts);
}

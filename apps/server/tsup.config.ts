import type { BuildOptions } from 'esbuild';
import { application } from '../../tools/workspace/tsup.library.mjs';
import { bundleProgram } from './bundle-program.js';

export default {
  ...application([], [], bundleProgram),
  entry: { main: 'src/launch.ts' },
  esbuildOptions: (options: BuildOptions) => void (options.conditions = ['@engram/source']),
};

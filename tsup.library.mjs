import { emitDeclarations } from './tools/workspace/emit-declarations.mjs';
import { recordBuild } from './tools/workspace/require-build.mjs';

/**
 * How every application here is built: ESM only, one file per entry point. tsup runs in the package's directory.
 * ESM only, because a CommonJS build that calls an ESM-only dependency breaks at run time although the
 * packaging checks pass; `require()` of ESM works from Node 20.19 on.
 *
 * @param {readonly string[]} entry Entry points, e.g. `['src/index.ts', 'src/core/index.ts']`.
 * @param {() => void} [finish] Adds further files to `dist`.
 * @returns {import('tsup').Options}
 */
export function application(entry, finish) {
  return {
    entry: Object.fromEntries(entry.map((file) => [file.replace(/^src\//, '').replace(/\.ts$/, ''), file])),
    format: ['esm'],
    target: 'node20',
    clean: true,
    sourcemap: true,
    dts: false,
    onSuccess: async () => {
      finish?.();
      recordBuild(process.cwd());
    },
  };
}

/**
 * A library is built like an application, with type declarations beside the code.
 *
 * @param {readonly string[]} entry Public entry points.
 * @returns {import('tsup').Options}
 */
export function library(entry) {
  return application(entry, () => emitDeclarations(process.cwd(), entry));
}

import { copyFileSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { emitDeclarations } from './tools/workspace/emit-declarations.mjs';
import { recordBuild } from './tools/workspace/require-build.mjs';

/**
 * How every application here is built: ESM only, one file per entry point. tsup runs in the package's directory.
 * ESM only, because a CommonJS build that calls an ESM-only dependency breaks at run time although the
 * packaging checks pass; `require()` of ESM works from Node 20.19 on.
 *
 * @param {readonly string[]} entry Entry points, e.g. `['src/index.ts', 'src/core/index.ts']`.
 * @param {readonly string[]} [bundled] Development dependencies that become part of the build. Their licenses are copied.
 * @param {() => void | Promise<void>} [finish] Adds further files to `dist`.
 * @returns {import('tsup').Options}
 */
export function application(entry, bundled = [], finish = undefined) {
  return {
    entry: Object.fromEntries(entry.map((file) => [file.replace(/^src\//, '').replace(/\.ts$/, ''), file])),
    format: ['esm'],
    target: 'node20',
    clean: true,
    sourcemap: true,
    dts: false,
    noExternal: [...bundled],
    onSuccess: async () => {
      bundled.forEach(copyLicense);
      await finish?.();
      recordBuild(process.cwd());
    },
  };
}

/**
 * A library is built like an application, with type declarations beside the code.
 *
 * @param {readonly string[]} entry Public entry points.
 * @param {readonly string[]} [bundled]
 * @returns {import('tsup').Options}
 */
export function library(entry, bundled) {
  return application(entry, bundled, () => emitDeclarations(process.cwd(), entry));
}

function copyLicense(name) {
  const directory = ['.', '../..'].map((from) => join(from, 'node_modules', name)).find((path) => existsSync(path));
  const license = readdirSync(directory).find((file) => /^licen[sc]e/i.test(file));
  copyFileSync(join(directory, license), `dist/${name}-license.txt`);
}

/**
 * Writes the type declarations of a library with TypeScript 7, which needs a twentieth of the CPU time of tsup's `dts`.
 * It does not check types: `npm run typecheck` does.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const tsc = join(import.meta.dirname, '../../node_modules/typescript-native/bin/tsc');

/**
 * Needs the declarations of the library's dependencies.
 *
 * @param {string} directory of the library
 * @param {readonly string[]} entry its public entry points
 */
export function emitDeclarations(directory, entry) {
  const project = join(directory, 'out-tsc/dist.json');
  mkdirSync(join(project, '..'), { recursive: true });
  writeFileSync(
    project,
    JSON.stringify({
      extends: '../tsconfig.lib.json',
      compilerOptions: {
        outDir: '../dist',
        // With these, an editor goes to the sources that the package ships.
        declarationMap: true,
        noCheck: true,
        composite: false,
        tsBuildInfoFile: null,
        customConditions: [],
      },
      files: entry.map((file) => `../${file}`),
      include: [],
    }),
  );
  execFileSync(process.execPath, [tsc, '--project', project, '--singleThreaded'], {
    stdio: 'inherit',
    // It ends too soon to need its garbage collected.
    env: { ...process.env, GOGC: 'off', GOMAXPROCS: '1' },
  });
  dropUnreachable(join(directory, 'dist'), entry);
}

/** TypeScript declares every module that the code imports. A user needs only those that the declarations import. */
function dropUnreachable(dist, entry) {
  const reached = new Set(entry.map((file) => join(dist, file.replace(/^src\/(.*)\.ts$/, '$1.d.ts'))));
  for (const file of reached) {
    const code = readFileSync(file, 'utf8').replace(/^ *\/\*\*[^]*?\*\//gm, '');
    for (const [, path] of code.matchAll(/(?:from |import[ (])['"](\.[^'"]*)\.js['"]/g))
      reached.add(join(file, '..', `${path}.d.ts`));
  }
  for (const file of readdirSync(dist, { recursive: true }).map((name) => join(dist, name)))
    if (/\.d\.ts(\.map)?$/.test(file) && !reached.has(file.replace(/\.map$/, ''))) rmSync(file);
}

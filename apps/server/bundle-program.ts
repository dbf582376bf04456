/**
 * Bundles the program into one script, `dist/program.cjs`. Finding, reading and compiling 900 modules would take more than
 * half of the CPU time of a start, and only for a script can all the code that has run be cached (`src/launch.ts`).
 *
 * The `dependencies` of the manifest stay outside: native add-ons, and the kernel, whose errors `@engram/embedder` throws too.
 */
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { build, type BuildOptions, type Metafile, type Plugin } from 'esbuild';
import { bundlePage } from '../../packages/api/src/page/bundle.js';
import manifest from './package.json' with { type: 'json' };

const peers = Object.keys(manifest.peerDependencies);

export async function bundleProgram(): Promise<void> {
  const metafile = await bundleScript('dist/program.cjs', {
    external: [...Object.keys(manifest.dependencies), ...peers],
    // Its default build is UMD, whose imports esbuild does not see.
    alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
    plugins: [page, optionalPeers, swaggerFiles],
  });
  // The same program with one command. It starts a node only as another process.
  await bundleScript('dist/remind.cjs', {
    external: ['fs-native-extensions'],
    alias: { '@engram/cli/commands': '@engram/cli/commands/only-remind' },
    plugins: [withoutServer],
  });
  writeFileSync('dist/third-party-licenses.txt', licensesOf(metafile));
  await bundleWorkers();
}

async function bundleScript(outfile: string, options: BuildOptions): Promise<Metafile> {
  const { metafile } = await build({
    entryPoints: ['src/main.ts'],
    outfile,
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node26',
    conditions: ['@engram/source'],
    ...options,
    supported: { 'dynamic-import': false },
    define: { 'import.meta': 'importMeta' },
    banner: { js: '(function (module, require, __dirname, importMeta, importPeer) {' },
    footer: { js: '})' },
    // Every process reads the whole file and keeps it in memory. Names stay, for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    legalComments: 'external',
    sourcemap: true,
    sourcesContent: false,
    metafile: true,
  });
  const code = readFileSync(outfile, 'utf8');
  const [missed] = /\brequire\d*\("\.[^"]*"\)/.exec(code) ?? [];
  if (missed !== undefined)
    throw new Error(`${outfile} would fail at ${missed}. Bundle another build of that package.`);
  // One character beyond Latin-1 would double the size in memory. esbuild escapes all but those in regular expressions.
  const escaped = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  writeFileSync(outfile, code.replace(/[\u0080-\uffff]/g, escaped));
  return metafile;
}

/** `@engram/memory` and the launcher look for these files beside the module that they are in. */
async function bundleWorkers(): Promise<void> {
  await build({
    entryPoints: ['../../packages/memory/src/recall-worker.ts', '../../packages/memory/src/check-worker.ts'],
    outdir: 'dist',
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    conditions: ['@engram/source'],
    minifyWhitespace: true,
    lineLimit: 200,
  });
}

const withoutServer: Plugin = {
  name: 'without-server',
  setup: ({ onLoad }) =>
    onLoad({ filter: /server[\\/]src[\\/]server\.ts$/ }, () => ({ contents: 'export const startServer = undefined;' })),
};

const page: Plugin = {
  name: 'page',
  setup: ({ onLoad }) =>
    onLoad({ filter: /src[\\/]page[\\/]files\.ts$/ }, async () => ({
      contents: `export const page = ${JSON.stringify(await bundlePage())};`,
    })),
};

/** `import()` fails in cached code, so the launcher imports the packages that users may install. */
const optionalPeers: Plugin = {
  name: 'optional-peers',
  setup({ onLoad }) {
    const call = new RegExp(`(?<!typeof )\\bimport\\((?=/\\* @vite-ignore|'(?:${peers.join('|')})')`, 'g');
    onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(call, 'importPeer('),
      loader: 'ts',
    }));
  },
};

/** The page at `/docs` is served from files, which the package finds from its own directory. */
const swaggerFiles: Plugin = {
  name: 'swagger-files',
  setup: ({ onLoad }) =>
    onLoad({ filter: /@fastify[\\/]swagger-ui[\\/].*\.js$/ }, ({ path }) => {
      const root = path.replace(/(?<=swagger-ui)[\\/].*/, '');
      if (path === join(root, 'index.js')) cpSync(join(root, 'static'), 'dist/swagger-ui/static', { recursive: true });
      const moved = `(__dirname + '/swagger-ui/${relative(root, dirname(path)).replaceAll(sep, '/')}')`;
      return { contents: readFileSync(path, 'utf8').replaceAll('__dirname', moved) };
    }),
};

function licensesOf({ inputs }: Metafile): string {
  const packages = Object.keys(inputs).flatMap((file) => /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []);
  const ofPage = [
    'preact',
    '@preact/signals',
    '@preact/signals-core',
    '@tanstack/preact-query',
    '@tanstack/query-core',
  ];
  return [...new Set([...packages, ...ofPage.map((name) => `../../node_modules/${name}`)])]
    .sort()
    .map((directory) => {
      const { name, version, license } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));
      const texts = readdirSync(directory)
        .filter((file) => /^(?:licen[sc]e|notice|copying)/i.test(file))
        .map((file) => readFileSync(join(directory, file), 'utf8'));
      // Some packages have their license only at the head of each file.
      const heads = (texts.length > 0 ? [] : Object.keys(inputs))
        .filter((file) => file.startsWith(`${directory}/`))
        .flatMap((file) => /^\/\/ Copyright.*\n(?:\/\/.*\n)*/m.exec(readFileSync(file, 'utf8'))?.[0] ?? []);
      return [`===== ${name} ${version} (${license}) =====`, ...texts, ...new Set(heads)].join('\n\n');
    })
    .join('\n\n');
}

/** Runs the function `member` of a library's subject in a process. It is bundled, because compiling would hide the cost of a start. */
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MeasuredProcess } from './measured-process.js';
import { heapCap, type Subject } from './subject.js';

const root = join(import.meta.dirname, '../../..');

export function libraryMember(moduleUrl: string): Subject['startMember'] {
  let program: Promise<string> | undefined;
  return async (site) => {
    const child = new MeasuredProcess([
      heapCap,
      await (program ??= bundle(fileURLToPath(moduleUrl))),
      JSON.stringify(site),
    ]);
    await child.answer();
    return {
      process: child,
      write: (rounds) => child.ask('write', rounds),
      check: (rounds) => child.ask('check', rounds),
    };
  };
}

async function bundle(file: string): Promise<string> {
  const { build } = await import('esbuild');
  const outfile = join(root, '.cache/growth', `${basename(file, '.ts')}.mjs`);
  const contents = `
    import { member } from ${JSON.stringify(file)};
    const commands = await member(JSON.parse(process.argv[2]));
    process.on('message', ([name, rounds]) => commands[name](rounds).then(() => process.send([])));
    process.send([]);`;
  await build({
    stdin: { contents, resolveDir: root },
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    conditions: ['@engram/source'],
    plugins: [
      {
        name: 'as the build does',
        setup({ onResolve, onLoad }) {
          onResolve({ filter: /^[^./#]/ }, ({ path }) =>
            path.startsWith('@engram/') ? undefined : { external: true },
          );
          onLoad({ filter: /thread-code\.ts$/ }, async ({ path }) => ({
            contents: `export const threadCode = () => ${JSON.stringify((await import(path)).threadCode())};`,
          }));
        },
      },
    ],
  });
  return outfile;
}

/** The examples in the READMEs and in `docs/examples` of a release, and the text in which they are recorded. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { examplesIn, type Example } from '../examples/readme.js';
import { asksOtherServices, runExample } from '../examples/run-example.js';
import { namesIn, packageFolders, pagesIn } from '../../workspace/checkout.mjs';

interface Recorded extends Example {
  /** `packages/swim/README.md 2` for the second block of JavaScript or TypeScript in that file. */
  readonly name: string;
}

const heading = '=== ';
const prints = '--- prints\n';
/** The score of a recall and the trace of a simulation, which any release may change. */
const mayChange = /\b0\.\d{10}|\btrace [\da-f]{16}/;
const otherMachine = /\b10\.0\.0\.\d/;

/** Runs every example on the build of its own checkout. Returns the record of those that work, and prints the others. */
export async function recordExamples(checkout: string): Promise<string> {
  let record = '';
  for (const { name, code } of [...readmeExamplesIn(checkout), ...exampleFilesIn(checkout)]) {
    try {
      if (!/^import /m.test(code)) throw new Error('it is a fragment');
      if (otherMachine.test(code) && code.includes('fetch(')) throw new Error('it contacts other machines');
      const [first, second] = [await runExample(code, checkout), await runExample(code, checkout)];
      const isFixed = first === second && !asksOtherServices(code) && !mayChange.test(first);
      record += `${heading}${name}\n${code}${isFixed ? prints + first : ''}`;
    } catch (error) {
      console.log(`Left out ${name}: ${(error as Error).message}`);
    }
  }
  return record;
}

export function readExamples(file: string): Recorded[] {
  return readFileSync(file, 'utf8')
    .replaceAll('\r\n', '\n')
    .split(new RegExp(`^${heading}`, 'm'))
    .slice(1)
    .map((text) => {
      const name = text.slice(0, text.indexOf('\n'));
      const [code = '', output] = text.slice(name.length + 1).split(prints);
      return { name, code, output };
    });
}

function readmeExamplesIn(checkout: string): Recorded[] {
  const readmes = packageFolders(checkout).flatMap((folder) =>
    pagesIn(join(checkout, folder)).map((page) => `${folder}/${page}`),
  );
  return ['README.md', ...readmes]
    .filter((file) => existsSync(join(checkout, file)))
    .flatMap((file) =>
      examplesIn(readFileSync(join(checkout, file), 'utf8')).map(({ code }, at) => ({
        name: `${file} ${at + 1}`,
        code,
      })),
    );
}

function exampleFilesIn(checkout: string): Recorded[] {
  const directory = join(checkout, 'docs/examples');
  return (existsSync(directory) ? namesIn(directory) : [])
    .filter((file) => file.endsWith('.ts'))
    .map((file) => ({ name: `docs/examples/${file}`, code: readFileSync(join(directory, file), 'utf8') }));
}

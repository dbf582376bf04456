/** Every example that a README shows or links to, and that is followed by its output, prints exactly that. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const root = resolve(import.meta.dirname, '../../..');
const packages = join(root, 'packages');
const withOutput = /```(?:ts|js)\n((?:(?!```)[\s\S])*?)```\n\n(?:It prints:\n\n)?```text\n([\s\S]*?)```/g;

const linkToExample = /\]\((\S*docs\/examples\/\S+\.ts)\)/g;
const withOutputInComment = /^([\s\S]*)\/\* It prints:\n([\s\S]*)\*\/\n$/g;

function examplesOf(name: string, directory: string) {
  const readme = readFileSync(join(directory, 'README.md'), 'utf8');
  const linked = [...readme.matchAll(linkToExample)].flatMap(([, link = '']) => [
    ...readFileSync(join(directory, link), 'utf8').matchAll(withOutputInComment),
  ]);
  return [...readme.matchAll(withOutput), ...linked].map(([, code = '', output = ''], index) => ({
    name,
    directory,
    nth: index + 1,
    code,
    output,
  }));
}

const examples = [
  ...examplesOf('Engram', root),
  ...readdirSync(packages).flatMap((name) => examplesOf(name, join(packages, name))),
];

test.each(examples)('example $nth with output in the README of $name', async ({ directory, nth, code, output }) => {
  // Inside the package, so that imports resolve like its own dependencies. Git and the linter ignore the directory.
  const scratch = join(directory, `out-tsc/readme-output-${nth}`);
  mkdirSync(scratch, { recursive: true });
  try {
    const file = join(scratch, 'example.mts');
    writeFileSync(file, code);
    const options = ['--conditions=@engram/source', '--import', 'tsx'];
    const { stdout } = await promisify(execFile)(process.execPath, [...options, file], { cwd: scratch });
    expect(stdout).toBe(output);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
});

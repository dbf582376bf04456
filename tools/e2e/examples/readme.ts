/** What the READMEs of this clone show. A folder is named from the root: `packages/swim`. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pagesIn } from '../../workspace/checkout.mjs';
import { published } from '../../workspace/pack.mjs';
import { root } from '../releases/releases.js';
import { blocksOf } from '../runbooks/page.js';

export interface Example {
  readonly code: string;
  /** What it prints, if the page says so. */
  readonly output?: string | undefined;
}

/** @param heading of the only section to return, from the README or else from a reference page */
export function readmeOf(folder: string, heading?: string): string {
  if (heading === undefined) return readFileSync(join(root, folder, 'README.md'), 'utf8');
  return manualOf(folder)
    .split(/^## /m)
    .find((section) => section.startsWith(`${heading}\n`))!;
}

/** The README of a package, followed by its reference pages. */
export function manualOf(folder: string): string {
  if (folder === '.') return readmeOf(folder);
  return pagesIn(join(root, folder))
    .map((page) => readFileSync(join(root, folder, page), 'utf8'))
    .join('\n');
}

/** The lines of each block of `sh`. */
export function commandsIn(page: string): string[][] {
  return blocksOf(page).flatMap(({ language, text }) => (language === 'sh' ? [text.split('\n')] : []));
}

export function examplesIn(page: string): Example[] {
  return blocksOf(page)
    .filter(({ language }) => ['js', 'ts'].includes(language))
    .map(({ text, output }) => ({ code: `${text}\n`, output: output && `${output.text}\n` }));
}

/** The examples in the pages of a package, then those in `docs/examples` that they link to. */
export function examplesOf(folder: string): Example[] {
  const page = manualOf(folder);
  const linked = [...page.matchAll(/\]\((\S*docs\/examples\/\S+\.ts)\)/g)].map(([, link]) => {
    const code = readFileSync(join(root, folder, link!), 'utf8');
    return { code, output: /\/\* It prints:\n([^]*)\*\/\n$/.exec(code)?.[1] };
  });
  return [...examplesIn(page), ...linked];
}

export const libraries: readonly string[] = published
  .filter(({ application }) => !application)
  .map(({ folder }) => basename(folder));

/** The examples of the main README and of the libraries that say what they print. */
export function examplesWithOutput(): (Example & { readonly name: string; readonly nth: number })[] {
  const folders = [['Engram', '.'] as const, ...libraries.map((name) => [name, `packages/${name}`] as const)];
  return folders.flatMap(([name, folder]) =>
    examplesOf(folder)
      .filter(({ output }) => output !== undefined)
      .map((example, at) => ({ name, nth: at + 1, ...example })),
  );
}

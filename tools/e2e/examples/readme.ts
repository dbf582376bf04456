/** What the READMEs of this clone show. A folder is named from the root: `packages/swim`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../releases/releases.js';
import { blocksOf } from '../runbooks/page.js';

export interface Example {
  readonly code: string;
  /** What it prints, if the page says so. */
  readonly output?: string | undefined;
}

/** @param heading of the only section to return */
export function readmeOf(folder: string, heading?: string): string {
  const page = readFileSync(join(root, folder, 'README.md'), 'utf8');
  return heading === undefined ? page : page.split(/^## /m).find((section) => section.startsWith(`${heading}\n`))!;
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

/** The examples in a README, then those in `docs/examples` that it links to. */
export function examplesOf(folder: string): Example[] {
  const page = readmeOf(folder);
  const linked = [...page.matchAll(/\]\((\S*docs\/examples\/\S+\.ts)\)/g)].map(([, link]) => {
    const code = readFileSync(join(root, folder, link!), 'utf8');
    return { code, output: /\/\* It prints:\n([^]*)\*\/\n$/.exec(code)?.[1] };
  });
  return [...examplesIn(page), ...linked];
}

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const packages = fileURLToPath(new URL('../../../packages', import.meta.url));
const isPublished = (name: string) => !JSON.parse(readFileSync(join(packages, name, 'package.json'), 'utf8')).private;

/** Strict package managers, unlike npm, let a program import only the packages that its own project has installed. */
test.each(readdirSync(packages).filter(isPublished))(
  'the README of %s starts with the packages to install, and its first example needs no others',
  (name) => {
    const readme = readFileSync(join(packages, name, 'README.md'), 'utf8');
    const installed = /^```sh\n#.*\nnpm run tarballs -- (.*)\n(?:#.*\nnpm install (.*)\n)?```$/m.exec(readme);
    const example = /```(?:ts|js)\n([\s\S]*?)```/.exec(readme);
    expect(installed?.[1]?.split(' ')[0]).toBe(name);
    expect(installed?.index).toBeLessThan(example?.index ?? 0);

    const imported = [...(example?.[1] ?? '').matchAll(/ from '([^']+)'/g)]
      .map(([, from = '']) => from)
      .filter((from) => !from.startsWith('node:'));
    const known = [
      ...(installed?.[1]?.split(' ').map((name) => `@engram/${name}`) ?? []),
      ...(installed?.[2]?.split(' ').map((name) => name.replace(/(?<=.)@[^@\/]+$/, '')) ?? []),
    ];
    expect(imported.filter((from) => !known.some((one) => from === one || from.startsWith(`${one}/`)))).toEqual([]);
  },
);

test.each(readdirSync(packages).filter(isPublished))(
  'the first example of %s is valid JavaScript as printed',
  (name) => {
    const directory = mkdtempSync(join(tmpdir(), 'engram-example-'));
    try {
      const file = join(directory, 'example.mjs');
      writeFileSync(
        file,
        /```(?:ts|js)\n([\s\S]*?)```/.exec(readFileSync(join(packages, name, 'README.md'), 'utf8'))?.[1] ?? '',
      );
      expect(() => execFileSync(process.execPath, ['--check', file], { stdio: 'pipe' })).not.toThrow();
    } finally {
      rmSync(directory, { recursive: true });
    }
  },
);

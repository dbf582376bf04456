import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { namesIn, projectFiles } from '../checkout.mjs';

const root = resolve(import.meta.dirname, '../../..');
const pages = projectFiles().filter((file) => file.endsWith('.md'));

test.each(pages)('every link of %s has a target', (page) => {
  const text = readFileSync(join(root, page), 'utf8').replace(/```[\s\S]*?```/g, '');
  const broken = [...text.matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, link]) => link!)
    .filter((link) => !leadsSomewhere(page, link));
  expect(broken).toEqual([]);
});

test('every runbook can be found from the first page of them', () => {
  const directory = join(root, 'docs/operations');
  const first = readFileSync(join(directory, 'README.md'), 'utf8');
  const others = namesIn(directory).filter((name) => name !== 'README.md');
  expect(others.filter((name) => !first.includes(`](${name}`))).toEqual([]);
});

function leadsSomewhere(page: string, link: string): boolean {
  if (/^[a-z]+:/.test(link)) return true;
  const [path = '', anchor] = link.split('#');
  const target = path === '' ? join(root, page) : resolve(root, dirname(page), path);
  if (!existsSync(target)) return false;
  return anchor === undefined || statSync(target).isDirectory() || anchorsOf(readFileSync(target, 'utf8')).has(anchor);
}

/** The anchors of all headings, as the usual renderers generate them. */
function anchorsOf(text: string): Set<string> {
  return new Set(
    [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading]) =>
      heading!
        .toLowerCase()
        .replace(/[^\w\- ]/g, '')
        .replaceAll(' ', '-'),
    ),
  );
}

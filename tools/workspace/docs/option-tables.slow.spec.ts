import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { withCurrentTables } from './option-tables.js';
import { packagesIn, pagesIn } from '../checkout.mjs';

const packages = resolve(import.meta.dirname, '../../../packages');
const textOf = (name, page) => readFileSync(join(packages, name, page), 'utf8').replaceAll('\r\n', '\n');
const withTables = packagesIn(packages)
  .flatMap((name) => pagesIn(join(packages, name)).map((page) => [name, page]))
  .filter(([name, page]) => textOf(name, page).includes('<!-- options:'));

test.each(withTables)('%s/%s has the options of its source', (name, page) => {
  const current = withCurrentTables(textOf(name, page), name);
  if (process.env['UPDATE']) writeFileSync(join(packages, name, page), current);

  expect(textOf(name, page), 'run `UPDATE=1 npx vitest run option-tables`').toBe(current);
});

test('a stale table is replaced, with the choices of a type, nested options and those that are required', () => {
  const page = withCurrentTables('<!-- options: StartClusterNodeOptions -->\n| `gone` | |\n\nText.\n', 'cluster');

  expect(page).not.toContain('`gone`');
  expect(page).toContain('| `name` | `string` | required | ');
  expect(page).toContain("| `policies.ack` | `'local' \\| 'replica' \\| 'quorum' \\| 'all'` | `'quorum'` | ");
  expect(page).toMatch(/\|\n\nText\.\n$/);
});

test('a table of an interface that is gone is an error', () => {
  expect(() => withCurrentTables('<!-- options: Gone -->\n', 'swim')).toThrow('exports no interface Gone');
});

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { withCurrentTables } from './option-tables.js';
import { packagesIn } from '../checkout.mjs';

const packages = resolve(import.meta.dirname, '../../../packages');
const readmeOf = (name: string): string => join(packages, name, 'README.md');
const textOf = (name: string): string => readFileSync(readmeOf(name), 'utf8').replaceAll('\r\n', '\n');
const withTables = packagesIn(packages).filter(
  (name) => readdirSync(join(packages, name)).includes('README.md') && textOf(name).includes('<!-- options:'),
);

test.each(withTables)('the README of %s has the options of its source', (name) => {
  const current = withCurrentTables(textOf(name), name);
  if (process.env['UPDATE']) writeFileSync(readmeOf(name), current);

  expect(textOf(name), 'run `UPDATE=1 npx vitest run option-tables`').toBe(current);
});

test('a stale table is replaced, with the choices of a type, nested options and those that are required', () => {
  const page = withCurrentTables('<!-- options: ClusterNodeOptions -->\n| `gone` | |\n\nText.\n', 'cluster');

  expect(page).not.toContain('`gone`');
  expect(page).toContain('| `id` | `string` | required | ');
  expect(page).toContain("| `policies.ack` | `'local' \\| 'replica' \\| 'quorum' \\| 'all'` | `'quorum'` | ");
  expect(page).toMatch(/\|\n\nText\.\n$/);
});

test('a table of an interface that is gone is an error', () => {
  expect(() => withCurrentTables('<!-- options: Gone -->\n', 'swim')).toThrow('exports no interface Gone');
});

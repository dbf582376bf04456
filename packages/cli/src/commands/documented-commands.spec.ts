/** Every `engram …` in the documentation is a command that exists, with options that it has. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { fakeCli, FakeHost } from '../../test/fake-cli.js';
import { buildProgram } from './program.js';

const root = resolve(import.meta.dirname, '../../../..');
const pages = [
  'README.md',
  'apps/server/README.md',
  ...readdirSync(join(root, 'docs/operations'))
    .filter((name) => /^\w.*\.md$/.test(name))
    .map((name) => `docs/operations/${name}`),
];
const program = buildProgram(fakeCli(), new FakeHost(), () => undefined);

test.each(pages)('%s', (page) => {
  const commands = commandsIn(readFileSync(join(root, page), 'utf8'));
  expect(commands.map(complaintAbout).filter((complaint) => complaint !== undefined)).toEqual([]);
});

/** What follows `engram` in code, up to the end of the command. */
function commandsIn(text: string): readonly string[] {
  const blocks = [...text.matchAll(/^ *```sh\n([^]*?)^ *```/gm)].flatMap(([, lines]) => lines!.split('\n'));
  const spans = [...text.replace(/^ *```[^]*?^ *```/gm, '').matchAll(/`([^`]+)`/g)].map(([, code]) => code!);
  return [...blocks, ...spans].flatMap((line) =>
    [...line.matchAll(/(?:^|&& |\$\(|-- |\| )\s*(?:npx )?engram ([^#&|)]+)/g)].map(([, words]) => words!.trim()),
  );
}

function complaintAbout(line: string): string | undefined {
  const words = line.split(/\s+/);
  let command = program;
  for (const word of words) {
    if (!/^[a-z]/.test(word) || command.commands.length === 0) break;
    const next = command.commands.find((one) => one.name() === word);
    if (next === undefined) return `engram ${line}: there is no ${word}`;
    command = next;
  }
  const options = words.flatMap((word) => /^--[a-z-]+/.exec(word) ?? []).filter((option) => option !== '--help');
  // Without a further word, the first command of a group such as `engram audit` runs.
  const known = [command, ...command.commands].flatMap((one) => one.options.map(({ long }) => long));
  const unknown = options.find((option) => !known.includes(option));
  return unknown && `engram ${line}: there is no ${unknown}`;
}

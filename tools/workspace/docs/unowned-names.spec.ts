/**
 * The project owns no name on npm, in a container registry or on a code host. Whoever takes such a name first would run code on
 * the machine of every reader who fetches it. Drop a rule here once its name is ours.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { projectFiles } from '../checkout.mjs';

const root = resolve(import.meta.dirname, '../../..');

const rules: [what: string, pattern: RegExp, example: string][] = [
  [
    'installs one of our packages by name',
    /\b(?:npm|pnpm|yarn|bun|deno) (?:install|i|add)(?: (?!--\s)[^\s`'"#]+)*? (?:npm:)?(?:@engram\/\w+|engram(?:-workspace)?|netsim)(?![\w/-])/,
    'npm install --global @engram/server',
  ],
  [
    'runs one of our packages by name',
    /\b(?:npx|bunx|(?:pnpm|yarn) dlx|npm exec)(?: (?!--no )-[\w-]+)* (?:@engram\/\w+|engram|netsim)\b/,
    'npx -y engram setup',
  ],
  ['writes such a command', /["'](?:-y|-p|npx)["'], *\[?["']@engram\//, '"args": ["-y", "@engram/server"]'],
  [
    'names an image that a registry would be asked for',
    /(?:image:?|repository:|docker (?:run|pull|build)\b.*|docker-image) +(?:[\w.]+\.io\/)?engram[\w-]*(?:\/(?:engram|local|server)\b|:latest)/,
    'image: engram/engram:latest',
  ],
  ['adds a chart repository', /helm repo add \S*engram|oci:\/\/\S*engram/, 'helm repo add engram https://example.org'],
  [
    'links to a repository or site of ours',
    /(?:github\.com|gitlab\.com|ghcr\.io|npmjs\.com\/package)[/:]\S*engram|\/\/(?:\w+\.)?engram(?:-?db)?\.(?:com|dev|io|org|sh)\b/,
    'https://github.com/engram-db/engram',
  ],
];

/** Tests and the record of a release quote what earlier versions wrote. `npm run registry` serves the names on loopback. */
const quoting =
  /\.spec\.ts$|(?:^|\/)test\/|^tools\/releases?\/|^tools\/workspace\/registry\.mjs$|^CHANGELOG\.md$|\.(?:png|gz|tgz|binpb)$/;
const lines = projectFiles()
  .filter((file) => !quoting.test(file))
  .flatMap((file) =>
    readFileSync(join(root, file), 'utf8')
      .split('\n')
      .map((text, at) => ({ where: `${file}:${at + 1}`, text })),
  )
  .filter(({ text }) => /engram|netsim/.test(text));

test.each(rules)('no file %s', (_, pattern, example) => {
  expect(example).toMatch(pattern);
  expect(lines.filter(({ text }) => pattern.test(text)).map(({ where }) => where)).toEqual([]);
});

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { stepsOf, withOutput, type Command } from './page.js';
import { namesIn } from '../../workspace/checkout.mjs';

const page = `# A page
<!-- run: nodes one -->
\`\`\`sh
engram status      # exits with 3
\`\`\`
\`\`\`text
degraded
\`\`\`

1. Then
   <!-- repeat -->
   \`\`\`sh
   engram members
   \`\`\`

   \`\`\`text
   alive
   \`\`\`
<!-- not run: needs a bucket -->
\`\`\`sh
engram backup sync
\`\`\`
\`\`\`toml
a = 1
\`\`\`
`;

test('the blocks of a page are steps, with what the page prints below them', () => {
  const steps = stepsOf(page);
  expect(steps).toMatchObject([
    { line: 2, script: 'nodes one', shown: false },
    {
      line: 4,
      script: 'engram status      # exits with 3',
      exitCodes: new Map([[4, 3]]),
      output: { text: 'degraded' },
    },
    { line: 13, script: 'engram members', repeat: true, output: { text: 'alive', from: 17, to: 18 } },
    { kind: 'not run', line: 21, reason: 'needs a bucket' },
  ]);
});

test('what a page needs is started before its commands', () => {
  expect(stepsOf(`<!-- needs: docker -->\n${page}`).slice(0, 2)).toMatchObject([
    { kind: 'need', name: 'docker', line: 1 },
    { kind: 'command', script: 'nodes one' },
  ]);
});

test('where that cannot be had, the rest of the page is not run, and the reason is given', () => {
  const steps = stepsOf(`<!-- needs: docker -->\n${page}`, (need) => `no ${need}`);
  expect(steps.map((step) => step.kind === 'not run' && step.reason)).toEqual([
    'no docker',
    'no docker',
    'needs a bucket',
  ]);
});

test('commands below "run:" have the lines on which they stand', () => {
  const [step] = stepsOf('a\n<!-- run:\nfalse\ntrue\n-->\n') as Command[];
  expect([step!.line, step!.script]).toEqual([3, 'false\ntrue']);
});

test.each([
  ['a block that nobody would run', '```bash\nls\n```', /line 1: name the block "sh"/],
  ['a missing reason', '<!-- not run: -->\n```sh\nls\n```', /line 1: say why/],
  ['a comment without a block', '<!-- repeat -->\n', /no block/],
  ['a block without an end', '```sh\nls\n', /line 1: the block has no end/],
])('%s is refused', (_what, text, message) => {
  expect(() => stepsOf(text)).toThrow(message);
});

test('new output takes the place of the old one, with its indent', () => {
  const [, , members] = stepsOf(page) as Command[];
  const updated = withOutput(page, members!.output!, 'one\n\ntwo\n');
  expect(updated).toContain('   ```text\n   one\n\n   two\n   ```\n<!-- not run');
  expect(updated.replace('   one\n\n   two', '   alive')).toBe(page);
});

const runbooks = resolve(import.meta.dirname, '../../../docs/operations');

test.each(namesIn(runbooks))('the commands of %s can be read', (name) => {
  expect(() => stepsOf(readFileSync(join(runbooks, name), 'utf8'))).not.toThrow();
});

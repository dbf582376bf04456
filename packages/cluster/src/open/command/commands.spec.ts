import { expect, test } from 'vitest';
import { commands } from './commands.js';

const report = { isNeeded: true, survivors: ['a'], lostNodes: ['b'], partitions: { whole: [], behind: [0], gone: [] } };

test.each([
  ['recover', {}, report, { dryRun: true }, /Given up: b.*1 may lack.*Nothing was changed/],
  ['recover', { yes: true }, report, { dryRun: false }, /takes writes.$/],
  ['finalize', {}, true, {}, /is finalized/],
  ['finalize', {}, false, {}, /no upgrade/],
])('%s with %j says what it has done (%#)', async (method, flags, answer, args, words) => {
  const [asked, lines] = [[], []];
  await commands[method].run({
    flags,
    client: { ask: (call) => (asked.push(call), answer) },
    print: (line) => lines.push(line),
  });
  expect([asked, lines.join(' ')]).toEqual([[{ method, ...args }], expect.stringMatching(words)]);
});

import { expect, test } from 'vitest';
import { SteppedClock } from '../../../test/stand-ins.js';
import { commands } from './commands.js';

const alone = (status, call) => (use) => use([{ view: {}, status, call }]);
const report = { isNeeded: true, survivors: ['a'], lostNodes: ['b'], partitions: { whole: [], behind: [0], gone: [] } };

test.each([
  ['recover', {}, report, { dryRun: true }, /Given up: b.*1 may lack.*Nothing was changed/],
  ['recover', { yes: true }, report, { dryRun: false }, /takes writes.$/],
  ['recover', {}, { ...report, isNeeded: false }, { dryRun: true }, /^The cluster has its majorities.*recovered.$/],
  ['finalize', {}, true, {}, /is finalized/],
  ['finalize', {}, false, {}, /no upgrade/],
])('%s with %j says what it has done (%#)', async (method, flags, answer, args, words) => {
  const [asked, lines] = [[], []];
  const ask = (call) => (asked.push(call), answer);
  await commands[method].run({
    flags,
    client: { ask, withEveryNode: alone({}, ask) },
    print: (line) => lines.push(line),
  });
  expect([asked.at(-1), lines.join(' ')]).toEqual([{ method, ...args }, expect.stringMatching(words)]);
});

test.each([
  ['get', ['k'], { a: [1] }, undefined, '{"a":[1]}'],
  ['get', ['s', 'k'], [1n], undefined, '[ 1n ]'],
  ['get', ['k'], undefined, false, 'The store "" has no key k.'],
  ['delete', ['k'], true, true, ''],
  ['delete', ['s', 'k'], false, false, 'The store s has no key k.'],
  ['list', ['s', 'k'], [['k'], ['k\n']], undefined, 'k,"k\\n"'],
])('%s %j that finds %o', async (name, operands, found, result, output) => {
  const [lines, asked] = [[], []];
  const find = (key) => (asked.push(key), found);
  const client = { store: (store) => (store && asked.push(store), { get: find, delete: find, scan: find }) };
  const print = (...args) => void lines.push(args.at(-1));
  expect([await commands[name].run({ client, operands, print, log: { warn: print } }), lines.join(), asked]).toEqual([
    result,
    output,
    operands,
  ]);
});

test.each([true, false])('status waits only for a node that it has started itself: %s', async (holdsNode) => {
  const metrics = { hasQuorum: false, partitions: {} };
  const client = {
    ask() {},
    withEveryNode: alone({ format: 5, members: [], metrics }),
    metrics: () => ({ holdsNode }),
    ready: async () => (metrics.hasQuorum = true),
  };
  expect(await commands.status.run({ client, print() {} })).toBe(holdsNode);
});

test('remove asks by id until the members are gone, and says once what it waits for', async () => {
  const [clock, asked, lines, waits] = [new SteppedClock(), [], [], ['replicas', 'replicas', 'the voters']];
  const ask = ({ members, force }) => (
    asked.push(`${clock.ms} ${members} ${force}`), { ids: ['b'], waitsFor: waits.shift() }
  );
  const removed = commands.remove.run({
    client: { clock, ask },
    operands: ['host'],
    flags: {},
    print: (line) => lines.push(line),
  });
  await Promise.all([removed, clock.pass(1_500, 500)]);
  expect(asked).toEqual(['0 host false', '500 b false', '1000 b false', '1500 b false']);
  expect(lines).toEqual(['Waiting for replicas.', 'Waiting for the voters.', expect.stringContaining('Removed b.')]);
});

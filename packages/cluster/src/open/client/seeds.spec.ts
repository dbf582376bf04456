import { expect, test } from 'vitest';
import { failure, SteppedClock } from '../../../test/stand-ins.js';
import { Seeds } from './seeds.js';

test('a name is looked up once a second, keeps its addresses through a failure, and gives at most 16', async () => {
  const clock = new SteppedClock();
  const answers = [() => ['a'], () => failure('unavailable'), () => Array(17).fill('b')];
  const seeds = new Seeds([{ host: 'name', port: 1 }], undefined, { clock, lookUp: async () => answers.shift()() });
  const seen = [];
  for (const ms of [999, 1, 1_000, 0]) {
    seeds.refresh(() => seen.push(`${clock.ms} ${seeds.addresses.length} ${seeds.failures}`));
    seeds.refresh(() => seen.push('twice'));
    await clock.pass(ms);
  }
  expect(seen).toEqual(['0 1 ', '1000 1 unavailable', '2000 16 ']);
});

test.each([
  ['lists a node', { endpoints: ['A'] }, ['a:7946'], 0],
  ['lists none', { endpoints: [] }, [], 1],
  ['hangs', new Promise(() => {}), [], 1],
])('a source that %s', async (_, answer, addresses, failures) => {
  const clock = new SteppedClock();
  const seeds = new Seeds([], { timeoutMs: 50, lookUp: async () => answer }, { clock });
  seeds.refresh(() => {});
  await clock.pass(50);
  expect([seeds.addresses, seeds.failures.length]).toEqual([addresses, failures]);
});

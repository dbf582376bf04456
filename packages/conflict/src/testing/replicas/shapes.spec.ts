import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { converges } from '../index.js';

const verdictOn = (type, options = {}): Promise<string> =>
  converges(type, { seed: 1, ...options }).then(
    () => 'passes',
    ({ message }) => message,
  );

/** A counter of operations that recognises a repeat among its last `size` messages only. */
const windowOf = (size: number) => ({
  create: () => ({ sum: 0, seen: [] }),
  read: ({ sum }) => sum,
  operations: fc.constant('increment'),
  apply: (replica, _increment, actor) => `${actor} ${++replica.sum}`,
  sendChange: (_replica, id) => id,
  receive(replica, id) {
    if (replica.seen.includes(id)) return;
    replica.seen = [...replica.seen, id].slice(-size);
    replica.sum += 1;
  },
});

/** A counter that has room for `size` actors. */
const vectorOf = (size: number) => ({
  create: () => new Map(),
  read: (counts) => counts,
  operations: fc.constant('increment'),
  apply: (counts, _increment, actor) => counts.set(actor, (counts.get(actor) ?? 0) + 1),
  send: (counts) => [...counts],
  receive(counts, theirs) {
    for (const [actor, count] of theirs)
      if (counts.has(actor) || counts.size < size) counts.set(actor, Math.max(count, counts.get(actor) ?? 0));
  },
});

test('a bug that needs a long history is found @slow', async () => {
  expect(await verdictOn(windowOf(20), { runs: 20 })).toMatch(/^(A replica changes|Replicas diverge)/);
});

test('no history is longer than a given stepsMax', async () => {
  expect(await verdictOn({ ...windowOf(20), stepsMax: 16 }, { runs: 20 })).toBe('passes');
});

test('a long story is printed without its middle @slow', async () => {
  expect(await verdictOn(windowOf(200))).toMatch(/^.*(\n.*){40}\n {2}… \d+ more steps …(\n.*){40}\nRepeat/);
});

test('a bug that needs four replicas is found @slow', async () => {
  expect(await verdictOn(vectorOf(3), { runs: 30 })).toContain('This history has four replicas.');
});

test('a message that has room for three actors is found @slow', async () => {
  const send = (counts) => [...counts].slice(0, 3);
  expect(await verdictOn({ ...vectorOf(9), send }, { runs: 60 })).toContain('This history has four replicas.');
});

test('replicaCount sets the number of replicas', async () => {
  expect(await verdictOn({ ...vectorOf(3), replicaCount: 3 }, { runs: 30 })).toBe('passes');
  expect(await verdictOn({ ...vectorOf(4), replicaCount: 5 }, { runs: 30 })).toContain('replica-4');
});

test.each([
  ['create knows three indexes', { create: (_actor, index) => [new Map(), new Map(), new Map()][index] }],
  ['send knows three actors', { send: (counts) => [...counts].filter(([actor]) => actor < 'replica-3') }],
])('a type whose %s passes with a warning', async (_name, change) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  expect(await verdictOn({ ...vectorOf(9), ...change }, { runs: 30 })).toBe('passes');
  expect(warn.mock.calls).toEqual([[expect.stringContaining('has used only three replicas')]]);
});

test.each([0, 1, 2])('a register that gives the index 3 the id of %i passes with a warning @slow', async (twin) => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const register = {
    create: (_actor, index) => ({ id: index === 3 ? twin : index, write: { time: 0, id: 0, value: 0 } }),
    read: ({ write }) => write.value,
    operations: fc.nat(),
    apply: (replica, value) => (replica.write = { time: replica.write.time + 1, id: replica.id, value }),
    send: ({ write }) => write,
    receive(replica, write) {
      if ((write.time - replica.write.time || write.id - replica.write.id) > 0) replica.write = write;
    },
    stepsMax: 16,
  };
  expect(await verdictOn(register, { runs: 600 })).toBe('passes');
  expect(warn).toHaveBeenCalledOnce();
});

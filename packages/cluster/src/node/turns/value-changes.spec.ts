import { EngramError, Random } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { expect, test } from 'vitest';
import { OpenCalls } from '../calls/open-calls.js';
import { ReplicatedValues } from './replicated-value.js';

/** Nodes of one cluster. The map of each follows the agreed one only when it is read. */
function cluster() {
  const agreed: Record<string, string | undefined> = {};
  let nodes = 0;
  /** @param around Runs the first change of this node. `learn` gives the node the agreed map. */
  return (around?: (set: () => void, learn: () => void) => Promise<void>) => {
    let [values, first] = [{}, around];
    const driver = {
      map: () => ({ values, roster: [{}] }),
      async execute({ kind, name, expected, value }: Record<string, string>) {
        const set = (): void => {
          if (agreed[name!] !== expected) throw new EngramError('precondition_failed', 'The value has changed.');
          agreed[name!] = value;
        };
        if (kind === 'read-map') return void (values = { ...agreed });
        const run = first ?? ((work) => work());
        first = undefined;
        await run(set, () => (values = { ...agreed }));
      },
    };
    return new ReplicatedValues(
      driver as never,
      systemClock,
      new OpenCalls(systemClock),
      Random.fromSeed(nodes++),
    ).named<number>('count');
  };
}
const increment = (count = 0): number => count + 1;
const noAnswer = new EngramError('unavailable', 'No majority has answered.');

test('a read has the changes of other nodes, and a change that one overtakes is made again', async () => {
  const node = cluster();
  const other = node();
  expect(await node(async (set) => other.change(increment).then(set)).change(increment)).toBe(2);
  expect(await other.read()).toBe(2);
});

test.each([true, false])('a change without an answer counts once (it was made: %s)', async (wasMade) => {
  const node = cluster();
  const unanswered = node(async (set) => {
    if (wasMade) set();
    await node().change(increment);
    throw noAnswer;
  });
  await unanswered.change(increment);
  expect(await unanswered.read()).toBe(2);
});

test('a change without an answer is indeterminate once too many others have followed', async () => {
  const node = cluster();
  await node().change(increment);
  const unanswered = node(async (set) => {
    set();
    for (let others = 0; others < 8; others++) await node().change(increment);
    throw noAnswer;
  });
  await expect(unanswered.change(increment)).rejects.toMatchObject({ details: { indeterminate: true } });
});

test.each([true, false])('the map that overtakes a change shows for good whether it was made: %s', async (wasMade) => {
  const node = cluster();
  await node().change(increment);
  const overtaken = node(async (set, learn) => {
    if (wasMade) set();
    await node().change(increment);
    learn();
    for (let others = 0; others < 8; others++) await node().change(increment);
    throw noAnswer;
  });
  await overtaken.change(increment);
  expect(await overtaken.read()).toBe(11);
});

test('a change that the node stops in is indeterminate', async () => {
  const stopping = cluster()(() => Promise.reject(new EngramError('shutting_down', 'This node has stopped.')));
  await expect(stopping.change(increment)).rejects.toMatchObject({ details: { indeterminate: true } });
});

/** A log without replicas gets some. */
import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { StagedReplica } from './three-replicas.js';

/** `single` has trimmed `one`, has `two`, and is stopped. At its next start it has peers, unless `setAlone` says otherwise. */
async function singleLog(name: string, shared = {}) {
  const world = new SimWorld({ seed: 1, link: { delay: 1 } });
  const wait = (ms: number) => runAsync(world, { untilMs: world.nowMs + ms });
  const options = { ...shared };
  const setAlone = (isAlone: boolean): void => {
    for (const option of ['name', 'peers', 'key'])
      if (isAlone) options[option] = undefined;
      else delete options[option];
  };
  setAlone(true);
  const single = new StagedReplica(world, name, options);
  await wait(100);
  await single.append('one');
  await single.append('two');
  await single.call((log) => log.saveCursor('mailer', 1, { replicated: true }));
  await single.call((log) => log.trim(1));
  single.kill();
  setAlone(false);
  const addNewcomers = () =>
    [...'abc'].filter((other) => other !== name).map((other) => new StagedReplica(world, other, shared));
  return { single, setAlone, addNewcomers, wait };
}

test.for([
  ['a', false],
  ['c', false],
  ['c', true],
])('the single log %s keeps its positions and cursors (autoPromote: %s)', async ([name, autoPromote]) => {
  const { single, addNewcomers, wait } = await singleLog(name, { autoPromote });
  const [newcomer] = addNewcomers();
  await single.start();
  await newcomer.append('three', { ack: 'all' });
  await wait(50);
  expect(single.role).toBe('primary');
  expect(newcomer.texts).toEqual(['two', 'three']);
  expect(newcomer.entries[0].position).toBe(2);
  expect(newcomer.log.cursor('mailer')).toBe(1);
});

test('two newcomers do not begin without the single log', async () => {
  const { addNewcomers, wait } = await singleLog('c', { autoPromote: true });
  const [a] = addNewcomers();
  await wait(100);
  expect(await a.call((log) => log.promote())).toMatchObject({ code: 'unavailable' });
});

test.for(someOf([20, 40, 60]))('the entries outlast a crash %i ms after all have started', async (ms) => {
  const { single, addNewcomers, wait } = await singleLog('c', { autoPromote: true });
  await single.start();
  const [a] = addNewcomers();
  await wait(ms);
  single.kill();
  await wait(2_000);
  await single.start();
  await a.append('three', { ack: 'all' });
  expect(a.texts).toEqual(['two', 'three']);
});

test('a directory opens alone again as long as its peers have not come', async () => {
  const { single, setAlone } = await singleLog('c');
  await single.start();
  await single.call((log) => log.close());
  single.kill();
  setAlone(true);
  await single.start();
  expect(single.texts).toEqual(['two']);
});

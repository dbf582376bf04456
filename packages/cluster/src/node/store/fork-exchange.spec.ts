import { expect, test } from 'vitest';
import { placed } from '../../../test/maps.js';
import { recordedLog, SteppedClock, tracked } from '../../../test/stand-ins.js';
import { split32 } from '../storage/snapshot-parts.js';
import { ForkRepair } from './fork-repair.js';
import { StoreState } from './store-state.js';

/** Each character is a replica: the number of its last batch, `-` if it is down, or `?` if it hangs. Returns the first. */
function replicas(heads) {
  const [clock, answers] = [new SteppedClock(), []];
  const [primary, ...followers] = Object.keys(heads);
  const to = (peer) => ({
    async call({ request }) {
      if (heads[peer] === '?') await new Promise(() => {});
      return heads[peer] === '-'
        ? { kind: 'timeout' }
        : { kind: 'answered', ...(await answers[peer](undefined, request)) };
    },
  });
  return [...heads].map((number, at) => {
    const state = new StoreState(clock);
    const replica = state.replicaOf(0);
    if (number > 0) replica.install({ ...replica.image, head: { ...replica.image.head, epoch: 1, number: +number } });
    const saved = [];
    const checkpoints = {
      merge: (partition, bytes) => [...split32(bytes, 'image')].forEach((part) => state.take(partition, part)),
      storage: { flush: () => saved.push(replica.image.head.number) },
    };
    const driver = {
      answerCall: (_method, answer) => answers.push(answer),
      map: () => ({ table: [placed(primary, followers)] }),
    };
    const forks = new ForkRepair({
      id: `${at}`,
      state,
      checkpoints,
      node: { driver },
      host: { clock },
      streams: { to },
      log: recordedLog(),
    });
    return { clock, forks, replica, state, saved };
  })[0];
}

test.each([
  ['3', undefined, []],
  ['33?', undefined, []],
  ['3-2', undefined, []],
  ['35-', undefined, [5]],
  ['3-?', 'open', []],
  ['33???', 'open', []],
  ['3--', 'unavailable', []],
  ['33--', 'unavailable', []],
])('a new primary among %s compares itself with a majority', async (heads, outcome, states) => {
  const { clock, forks, saved } = replicas(heads);
  const call = tracked(forks.catchUp(0));
  await clock.pass();
  expect([call.state, saved]).toEqual([outcome, states]);
});

test.each([
  ['356', undefined, [5]],
  ['345', undefined, [4, 5]],
  ['3-5', undefined, [5]],
  ['332', undefined, []],
  ['3-3', 'unavailable', []],
])('a replica among %s that lacks the committed batch 5 fetches a state', async (heads, outcome, states) => {
  const { clock, forks, replica, saved } = replicas(heads);
  replica.commit({ epoch: 1, number: 5 });
  const repair = forks.repair(0);
  expect(forks.repair(0)).toBe(repair);
  const call = tracked(repair);
  await clock.pass();
  expect([call.state, saved, clock.pending]).toEqual([outcome, states, 0]);
});

test('a partition that has left the node during a repair does not come back', async () => {
  const { forks, replica, state, saved } = replicas('35');
  replica.commit({ epoch: 1, number: 5 });
  await Promise.all([forks.repair(0), Promise.resolve().then(() => state.remove(0))]);
  expect([saved, state.replicas.size]).toEqual([[], 0]);
});

import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { NodeHandle } from './node-handle.js';

/** The node is a stand-in that notes the steps of its end. One of its turns lasts until `endTurn`. */
function handleWith(failure) {
  const steps = [];
  let endTurn;
  const turnsEnded = new Promise((resolve) => (endTurn = resolve));
  const handle = new NodeHandle({
    turns: { close: () => turnsEnded },
    calls: { end: () => steps.push('end calls') },
    awaitTurnToLeave: async () => (steps.push('wait'), failure),
    handOver: async () => steps.push('hand over'),
  });
  handle.runClose = async () => steps.push('close');
  return { handle, steps, endTurn };
}

test.each([
  ['close close', ['close', 'end calls']],
  ['leave leave', ['wait', 'hand over', 'close', 'end calls']],
  ['close leave', ['close', 'end calls']],
])('"%s" waits for the running turns, and then takes the steps %j', async (methods, expected) => {
  const { handle, steps, endTurn } = handleWith();
  const ended = Promise.all(methods.split(' ').map((method) => handle[method]()));
  await turn();
  expect(steps).toEqual([]);
  endTurn();
  await ended;
  expect(steps).toEqual(expected);
  await expect(handle.finalizeUpgrade()).rejects.toMatchObject({ code: 'shutting_down' });
});

test('a leave that has given up closes the node all the same, and does not become permanent', async () => {
  const { handle, steps, endTurn } = handleWith(new Error('gave up'));
  endTurn();
  await expect(handle.leave()).rejects.toThrow('gave up');
  expect(steps).toContain('close');
  await expect(handle.leave({ permanent: true })).rejects.toThrow('not permanent');
});

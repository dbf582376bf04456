import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { Clock } from '../index.js';
import { SimWorld } from '../sim/index.js';
import { runAsync } from './run-async.js';
import { sleep } from './sleep.js';

/** A world with one node that runs this code. */
function worldOf(code: (clock: Clock) => void | Promise<void>, seed = 1): SimWorld {
  const world = new SimWorld({ seed });
  world.addNode('a', (env) => {
    env.clock.schedule(env.clock.now(), () => void code(env.clock));
    return {};
  });
  return world;
}

test('all code that awaits an event runs before the next event', async () => {
  const seen: string[] = [];
  const world = new SimWorld({ seed: 1 });
  world.at(1, async () => {
    for (let turn = 0; turn < 5; turn++) await undefined;
    seen.push('awaited the first');
  });
  world.at(1.001, () => seen.push('second'));
  await runAsync(world, { untilMs: 2 });
  expect(seen).toEqual(['awaited the first', 'second']);
});

test('a node sleeps in virtual time, and the run ends at its limit', async () => {
  const at: number[] = [];
  const world = worldOf(async (clock) => {
    for (;;) {
      await sleep(clock, 60_000);
      at.push(Math.round(clock.now() / 1_000_000));
    }
  });
  expect(await runAsync(world, { untilMs: 200_000 })).toMatchObject({ reason: 'time', atMs: 200_000 });
  expect(at).toEqual([60, 120, 180]);
});

test('until is called after all code that awaited the event has run', async () => {
  let done = false;
  const world = worldOf(async (clock) => {
    await sleep(clock, 5);
    await undefined;
    done = true;
  });
  expect(await runAsync(world, { untilMs: 1_000, until: () => done })).toMatchObject({ reason: 'until' });
});

test('a long run lets the timers of the test fire @slow', async () => {
  let ticks = 0;
  const timer = setInterval(() => ticks++, 1);
  const world = worldOf(async (clock) => {
    while (ticks < 2) await sleep(clock, 1);
  });
  await runAsync(world, { until: () => ticks >= 2 });
  clearInterval(timer);
  expect(ticks).toBeGreaterThanOrEqual(2);
});

describe('a node that uses the time or the random numbers of the machine fails the run', () => {
  test.each([
    ['setTimeout', () => void setTimeout(() => undefined, 1)],
    ['setInterval', () => void setInterval(() => undefined, 1)],
    ['setImmediate', () => void setImmediate(() => undefined)],
    ['setTimeout', () => void pause(1)],
    ['Date.now', () => void Date.now()],
    ['performance.now', () => void performance.now()],
    ['Math.random', () => void Math.random()],
    ['AbortSignal.timeout', () => void AbortSignal.timeout(1)],
    ['randomUUID', () => void randomUUID()],
  ])('%s', async (name, use) => {
    const world = worldOf(async (clock) => {
      await sleep(clock, 1);
      // The run fails even if the code of the node catches the error.
      try {
        use();
      } catch {
        // As a retry would.
      }
    });
    const failed = expect(runAsync(world, { untilMs: 10 })).rejects;
    await failed.toThrow(
      new RegExp(`^${name} of the machine was used in virtual time, at .*run-async\\.spec\\.ts.*seed 1, event`),
    );
    // The functions of the machine work again after the run.
    expect(() => use()).not.toThrow();
  });
});

const fails = (): never => {
  throw new Error('a defect of the node');
};

test.each<[string, () => void]>([
  ['a rejection', () => void Promise.resolve().then(fails)],
  ['an error in a callback', () => queueMicrotask(fails)],
])('%s that is not handled fails the run with its place', async (_what, misbehave) => {
  const world = worldOf(async (clock) => {
    await sleep(clock, 1);
    misbehave();
  });
  await expect(runAsync(world, { untilMs: 10 })).rejects.toThrow(/nobody handled it: a defect of the node \(seed 1/);
});

test('two worlds cannot run at the same time', async () => {
  const first = runAsync(
    worldOf(() => undefined),
    { untilMs: 10 },
  );
  await expect(
    runAsync(
      worldOf(() => undefined),
      { untilMs: 10 },
    ),
  ).rejects.toThrow('another world runs');
  await first;
});

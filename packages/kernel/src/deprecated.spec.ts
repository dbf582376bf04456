import { expect, test } from 'vitest';
import { Driver, instant, ManualClock, shown, type Instant } from './index.js';
import { SimWorld } from './sim/index.js';

test('shown quotes and escapes a value', () => {
  expect(shown('a"b')).toBe('"a\\"b"');
});

test('life counts the boots of a simulated node', () => {
  const world = new SimWorld({ seed: 1 });
  const lives: number[] = [];
  const node = world.addNode('a', (env) => {
    lives.push(env.life);
    return {};
  });
  world.run({ untilMs: 10 });
  node.kill();
  node.restart();
  world.run({ untilMs: 20 });
  expect(lives).toEqual([1, 2]);
});

test('a driver runs on a clock without soon', () => {
  const manual = new ManualClock();
  const effects: string[] = [];
  let due: Instant | undefined = instant(1_000);
  const core = {
    handle: () => {
      due = undefined;
      return ['woken'];
    },
    nextWake: () => due,
  };
  new Driver(core, { now: () => manual.now(), schedule: (at, run) => manual.schedule(at, run) }, (effect) =>
    effects.push(effect),
  );
  manual.advance(1);
  expect(effects).toEqual(['woken']);
});

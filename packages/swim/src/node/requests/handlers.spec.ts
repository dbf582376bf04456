import { instant, parseNodeId, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { Handlers } from './handlers.js';

test('a burst of busy handlers lets the event loop turn, and those that are aborted meanwhile never start', async () => {
  let now = instant(0);
  const turns: (() => void)[] = [];
  const clock = { now: () => now, schedule: () => () => undefined, soon: (run: () => void) => void turns.push(run) };
  const handlers = new Handlers(clock, () => undefined);
  const started: number[] = [];
  handlers.add((bytes) => {
    started.push(bytes[0]!);
    now = plusMs(now, 5);
  }, {});
  for (const run of [1, 2, 3, 4])
    handlers.run({ kind: 'run-handler', run, from: parseNodeId('b'), topic: '', bytes: Uint8Array.of(run) });
  await new Promise(setImmediate);
  expect(started).toEqual([1, 2]);

  handlers.abort(3, new Error('enough'));
  turns.pop()!();
  expect(started).toEqual([1, 2, 4]);
});

test('handlers that are busy only after an await let the event loop turn too', async () => {
  let now = instant(0);
  const handlers = new Handlers({ now: () => now, schedule: () => () => undefined, soon() {} }, () => undefined);
  let finished = 0;
  handlers.add(async () => {
    await Promise.resolve();
    now = plusMs(now, 5);
    finished++;
  }, {});
  for (let run = 1; run <= 1_000; run++)
    handlers.run({ kind: 'run-handler', run, from: parseNodeId('b'), topic: '', bytes: new Uint8Array() });
  await new Promise(setImmediate);
  expect(finished).toBe(2);
});

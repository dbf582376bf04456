/** Preloaded into each measured process. It reports the live RAM, and moves the clocks as if time had passed. */
import { isMainThread } from 'node:worker_threads';

/** Shorter timers fire soon by themselves, and most of them are the time limits of requests. */
const longMs = 20_000;

function movableClocks() {
  const real = { wall: Date.now, monotonic: performance.now.bind(performance), setTimeout, clearTimeout };
  const long = new Map();
  let aheadMs = 0;
  Date.now = () => real.wall() + aheadMs;
  performance.now = () => real.monotonic() + aheadMs;
  globalThis.clearTimeout = (timer) => (long.delete(timer), real.clearTimeout(timer));
  globalThis.setTimeout = (run, ms, ...rest) => {
    if (!(ms >= longMs)) return real.setTimeout(run, ms, ...rest);
    const fire = () => (clearTimeout(timer), run(...rest));
    const timer = real.setTimeout(fire, ms);
    long.set(timer, { dueMs: performance.now() + ms, fire });
    return timer;
  };
  return (ms) => {
    aheadMs += ms;
    for (const { dueMs, fire } of long.values()) if (dueMs <= performance.now()) fire();
  };
}

function liveBytes() {
  // The second collection waits until the first has freed its buffers.
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, external, arrayBuffers } = process.memoryUsage();
  return heapUsed + Math.max(external, arrayBuffers);
}

if (isMainThread) {
  const commands = { moveClocks: movableClocks(), liveBytes };
  process.on('message', ([name, argument]) => name in commands && process.send([commands[name](argument)]));
  process.on('disconnect', () => process.exit());
}

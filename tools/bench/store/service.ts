/** One of the three processes of a service. It runs the loads that it is sent. */
import { readFileSync } from 'node:fs';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { connect, undecoded, value, type Caller } from './clients.js';

export interface Load {
  readonly verb: keyof Caller;
  /** In all three processes together. */
  readonly callers: number;
  readonly keys: number;
  /** How long, or how often, random keys are called. With neither, each key is called once. */
  readonly seconds?: number;
  readonly calls?: number;
}

export interface Measured {
  readonly calls: number;
  readonly cpuMs: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly longestDelayMs: number;
  /** The most CPU time of the main thread between two runs of a timer. A delay also counts the wait for a core. */
  readonly longestTurnMs: number;
}

process.on('disconnect', () => process.exit());
const own = Number(process.argv[2]);
const callerOf = await connect(JSON.parse(process.argv[3]!));

const mainThreadMs = (): number => Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6;

async function measure({ verb, callers, keys, seconds, calls }: Load): Promise<Measured> {
  const [delay, tookMs, beganAt] = [monitorEventLoopDelay({ resolution: 5 }), [] as number[], performance.now()];
  const run = async (caller: number): Promise<void> => {
    const call = callerOf(caller)[verb] ?? callerOf(caller).get!;
    for (
      let next = caller;
      seconds ? performance.now() < beganAt + 1_000 * seconds : next < (calls ?? keys);
      next += callers
    ) {
      const [key, at] = [seconds || calls ? Math.floor(Math.random() * keys) : next, performance.now()];
      const result = await call(`${verb === 'increment' ? 'sum' : 'key'}${String(key).padStart(7, '0')}`);
      if (verb.startsWith('get') && result !== value && result !== undecoded)
        throw new Error(`key ${key} has the value ${result}`);
      tookMs.push(performance.now() - at);
    }
  };
  const cpuBefore = process.cpuUsage();
  let [usedMs, longestTurnMs] = [mainThreadMs(), 0];
  const timer = setInterval(() => (longestTurnMs = Math.max(longestTurnMs, -usedMs + (usedMs = mainThreadMs()))), 5);
  delay.enable();
  await Promise.all([...Array(callers).keys()].filter((caller) => caller % 3 === own).map(run));
  delay.disable();
  clearInterval(timer);
  const perSecond = (1_000 * tookMs.length) / (performance.now() - beganAt);
  const { user, system } = process.cpuUsage(cpuBefore);
  return {
    calls: tookMs.length,
    cpuMs: (user + system) / 1_000,
    perSecond,
    p50Ms: tookMs.sort((a, b) => a - b)[tookMs.length >> 1] ?? 0,
    longestDelayMs: delay.max / 1e6,
    longestTurnMs,
  };
}

function heapBytes(): number {
  // The second collection waits until the first has freed its buffers.
  globalThis.gc!();
  globalThis.gc!();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

process.on('message', async (load: Load | 'heap') =>
  process.send!(load === 'heap' ? heapBytes() : await measure(load)),
);
process.send!('ready');

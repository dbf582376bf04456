/** One of the three processes of a service. It runs the loads that it is sent. */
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
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly longestMs: number;
}

process.on('disconnect', () => process.exit());
const client = await connect(JSON.parse(process.argv[2]!));

/** @param own The number of this process. */
async function measure({ verb, callers, keys, seconds, calls }: Load, own: number): Promise<Measured> {
  const [call, tookMs, beganAt] = [client[verb] ?? client.get!, [] as number[], performance.now()];
  const run = async (caller: number): Promise<void> => {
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
  await Promise.all([...Array(callers).keys()].filter((caller) => caller % 3 === own).map(run));
  const perSecond = (1_000 * tookMs.length) / (performance.now() - beganAt);
  const sorted = Float64Array.from(tookMs).sort();
  return { calls: sorted.length, perSecond, p50Ms: sorted[sorted.length >> 1] ?? 0, longestMs: sorted.at(-1) ?? 0 };
}

process.on('message', async ({ load, own }: { load: Load; own: number }) => process.send!(await measure(load, own)));
process.send!('ready');

/** Makes calls on a key of its own without awaiting them, and checks that they take effect in their order. */
import type { EngramError, Random } from '@engram/kernel';
import type { Store } from '../../../src/index.js';

/** From the value before a call, the value after it and the result. An absent key is 0. */
type Step = (before: number) => readonly [after: number, result: number];

interface Ended {
  readonly verb: string;
  readonly step: Step;
  /** Undefined for a write in doubt. */
  readonly result?: number;
}

/** Returns a violation, if there is one. `pause` resolves to whether to go on. */
export async function callInOrder(
  store: Store<number>,
  key: string,
  random: Random,
  pause: (ms: number) => Promise<boolean>,
): Promise<string | undefined> {
  const calls: Promise<Ended[]>[] = [];
  for (let value = 1; value < 2 ** 8; value *= 2) {
    const options = { timeoutMs: random.pick([300, 3_000, 10_000]) };
    const get = ['get', () => store.get(key, options), (was: number) => [was, was] as const] as const;
    const add: Step = (was) => [was + value, was + value];
    const [verb, call, step] = random.pick<readonly [string, () => Promise<unknown>, Step]>([
      get,
      get,
      ['increment', () => store.increment(key, value, options), add],
      ['update', () => store.update(key, (was = 0) => was + value, options), add],
      ['set', () => store.set(key, value, options), () => [value, 1]],
      ['create', () => store.set(key, value, { ...options, ifAbsent: true }), (was) => [was || value, was ? 0 : 1]],
      ['delete', () => store.delete(key, options), (was) => [0, was ? 1 : 0]],
    ]);
    const made = { verb: `${verb} ${value}`, step };
    calls.push(
      call().then(
        (result) => [{ ...made, result: Number(result ?? 0) }],
        (error: EngramError) => (error.details['indeterminate'] ? [made] : []),
      ),
    );
    if (random.chance(0.3) && !(await pause(random.below(random.pick([5, 200]))))) break;
  }
  const ended = (await Promise.all(calls)).flat();
  return isPossible(0, [], ended) ? undefined : `order: ${key} ${JSON.stringify(ended)}`;
}

/** A write in doubt may take effect after later reads, but not after a later write. */
function isPossible(value: number, inDoubt: readonly Ended[], calls: readonly Ended[]): boolean {
  const [next, ...later] = calls;
  if (!next) return true;
  if (next.result === undefined) return isPossible(value, [...inDoubt, next], later);
  const [after, result] = next.step(value);
  if (result === next.result && isPossible(after, next.verb.startsWith('get') ? inDoubt : [], later)) return true;
  return inDoubt.some(({ step }, at) => isPossible(step(value)[0], inDoubt.slice(at + 1), calls));
}

import type { Store } from '../../../src/index.js';

const valueOf = (at: number): string => `${at}`.padEnd(2_500, '.');

/** Keys that are written once, so that soon only checkpoints have them. A hundred fill several parts of an image, and pages of a scan. */
export async function storeBallast(store: Store<string>, keys: number): Promise<void> {
  for (let at = 0; at < keys; at++) await store.set(`${at}`, valueOf(at));
}

/** Deletes them, and returns how many were intact. */
export async function dropBallast(store: Store<string>): Promise<number> {
  let intact = 0;
  for await (const [key, value] of store.scan('', { timeoutMs: 30_000 }))
    if ((await store.delete(key)) && value === valueOf(Number(key))) intact++;
  return intact;
}

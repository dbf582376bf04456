/** The entry of the thread that checks the pages of a store (`node/check-ahead.ts`). It throws for a damaged file. */
import { parentPort, workerData } from 'node:worker_threads';
import { stateOf, type PassedCheck } from './node/check-ahead.js';
import { KeySums } from './node/keys/key-sums.js';
import { checkedDigests } from './node/segments/stored-digests.js';

const directory = workerData as string;
const state = stateOf(directory);
const keys = new KeySums();
const digests = checkedDigests(directory, keys);
parentPort!.postMessage({ state, digests, keys: keys.words } satisfies PassedCheck);

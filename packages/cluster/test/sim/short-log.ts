import type { NodeTuning } from '../../src/node/node-tuning.js';

/** In every second hundred of seeds, logs are rolled and trimmed to the live data after a few entries. */
export function withShortLog(seed: number, tuning: NodeTuning): NodeTuning {
  if (Math.floor(seed / 100) % 2 === 0) return tuning;
  const log = { ...tuning.log, shortBytes: 512, layOutBytes: 16_384 };
  return { checkpointEveryMs: 700, backlogBytesMax: 8_192, ...tuning, log };
}

/** Spares each start of a node a megabyte of zeros. */
export const smallLayOut: NodeTuning = { log: { layOutBytes: 16_384 } };

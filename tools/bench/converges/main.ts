/**
 * Default runs of `converges`: `npm run bench -- converges [SEEDS]`. It measures their time on published types, beside the default
 * timeout of Vitest and Jest. It then counts the planted bugs that they find, beside runs of short histories on three replicas.
 */
import { converges } from '@engram/conflict/testing';
import * as fc from 'fast-check';
import { plantedBugs, type Planted } from './planted-bugs.js';
import { publishedTypes } from './published-types.js';

const TIMEOUT_MS = 5_000;
const seeds = Number(process.argv[2] ?? 100);

const times = [];
for (const [type, check] of Object.entries(publishedTypes)) {
  const startMs = performance.now();
  const cpuBefore = process.cpuUsage();
  await check({ seed: 1 });
  const { user, system } = process.cpuUsage(cpuBefore);
  const cpuMs = (user + system) / 1_000;
  times.push({
    type,
    ms: Math.round(performance.now() - startMs),
    'CPU, ms': Math.round(cpuMs),
    'CPU ÷ timeout': Number((cpuMs / TIMEOUT_MS).toFixed(2)),
  });
}
console.log(`One default run, and a timeout of ${TIMEOUT_MS} ms.`);
console.table(times);

async function failuresOf(type: Planted): Promise<number> {
  let failures = 0;
  for (let seed = 1; seed <= seeds; seed++) await converges(type, { seed }).catch(() => (failures += 1));
  return failures;
}

// Only the verdict counts here, so failures are not shrunk.
fc.configureGlobal({ endOnFailure: true });
const finds = [];
for (const [bug, typeWith] of Object.entries(plantedBugs)) {
  await converges(typeWith(false), { seed: 1 });
  finds.push({
    bug,
    'default runs': await failuresOf(typeWith(true)),
    'short, three replicas': await failuresOf({ ...typeWith(true), stepsMax: 16, replicaCount: 3 }),
  });
}
console.log(`Of ${seeds} seeds, those that find the bug. Each type passes without its bug.`);
console.table(finds);

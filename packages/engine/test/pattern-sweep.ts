/** `npm run sweep -w @engram/engine -- 1..1000`: 100 nodes agree on their patterns within 10 rounds of a heal, with 20 % loss. */
import { healTrial, roundMs } from './pattern-world.js';

const [, from, to = from] = /^(\d+)(?:\.\.(\d+))?$/.exec(process.argv[2] ?? '1..20') ?? [];
if (from === undefined || Number(to) < Number(from)) {
  console.error('Name the seeds, such as 1..1000.');
  process.exit(64);
}
const times: number[] = [];
for (let seed = Number(from); seed <= Number(to); seed += 1) {
  times.push(healTrial(seed));
  if (times.at(-1)! <= 10 * roundMs) continue;
  console.log(`seed ${seed}: no agreement within 10 rounds`);
  process.exitCode = 1;
}
times.sort((a, b) => a - b);
const at = (share: number): string => `${times[Math.ceil(share * times.length) - 1]! / 1_000} s`;
console.log(
  `${times.length} seeds, rounds of ${roundMs / 1_000} s: median ${at(0.5)}, p99 ${at(0.99)}, longest ${at(1)}`,
);

/** `npm run sweep -w @engram/swim -- 1..500`: pods under faults of DNS, with addresses that pass from one to another. */
import { namesTrial, optionsOf } from './names-trial.js';

const range = /^(\d+)(?:\.\.(\d+))?$/.exec(process.argv[2] ?? '1..100');
const [first, last] = [Number(range?.[1]), Number(range?.[2] ?? range?.[1])];
if (!(first <= last)) {
  console.error('Give one seed, or a range such as 1..500.');
  process.exit(2);
}

let [passed, longestMs] = [0, 0];
for (let seed = first; seed <= last; seed++) {
  try {
    longestMs = Math.max(longestMs, await namesTrial(seed));
    passed++;
  } catch (error) {
    console.log(`seed ${seed} ${JSON.stringify(optionsOf(seed))}: ${(error as Error).message}`);
    process.exitCode = 1;
  }
}
console.log(
  `${passed} of ${last - first + 1} seeds pass; one cluster after at most ${(longestMs / 1_000).toFixed(1)} s`,
);

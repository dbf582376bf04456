/** Joins, broadcasts, routes and metadata under faults: `npm run sweep:broadcasts -w @engram/swim -- 1..500`. */
import { broadcastTrial } from './broadcast-trial.js';

const range = /^(\d+)(?:\.\.(\d+))?$/.exec(process.argv[2] ?? '1..100');
if (!range) {
  console.error('Give a seed, or a range such as 1..500.');
  process.exit(2);
}
const [first, last] = [Number(range[1]), Number(range[2] ?? range[1])];
const total = { failed: 0, deliveries: 0, gaps: 0 };
for (let seed = first; seed <= last; seed++) {
  const { violations, deliveries, gaps } = await broadcastTrial(seed);
  total.deliveries += deliveries;
  total.gaps += gaps;
  if (violations.length === 0) continue;
  total.failed++;
  console.log(`seed ${seed}: ${[...new Set(violations)].slice(0, 5).join('; ')}`);
}
console.log(
  `${total.failed} of ${last - first + 1} seeds failed; ${total.deliveries} deliveries, ${total.gaps} reported gaps`,
);
process.exitCode = total.failed > 0 ? 1 : 0;

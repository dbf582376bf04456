/**
 * Runs the generator of netsim against real servers, each on a host of its own, while they are killed, paused and cut off. The model that
 * judges netsim judges every response, the replicas, the disks after each purge, and a restore. Each round has a new cluster and seed.
 *
 *   npm run durability:model -- [--minutes 2] [--seed 1] [--nodes 3] [--faults all | processes | network]
 *
 * It needs root, because it makes network namespaces. Nothing outside them is touched.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { missingHosts, SeparateHosts } from '../../harness/separate-hosts.js';
import { faultKinds } from './faults.js';
import { playRound } from './round.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '2' },
    seed: { type: 'string', default: '1' },
    nodes: { type: 'string', default: '3' },
    faults: { type: 'string', default: 'all' },
  },
});
const [minutes, firstSeed] = [Number(values.minutes), Number(values.seed)];
if (!(minutes > 0) || !Number.isSafeInteger(firstSeed)) throw new Error('give --minutes above 0, and a whole --seed');
const nodes = Number(values.nodes);
if (!Number.isInteger(nodes) || nodes < 3 || nodes > 9) throw new Error('give --nodes from 3 to 9');
const faults = faultKinds.find((kind) => kind === values.faults);
if (faults === undefined) throw new Error(`give one of these as --faults: ${faultKinds.join(', ')}`);
if (missingHosts !== undefined) throw new Error(missingHosts);
if (Object.keys(networkInterfaces()).length > 0)
  throw new Error('run this with `unshare --net`, as the npm script does');

/** Long enough for two rounds of expiry. */
const forMs = 70_000;
const root = mkdtempSync(join(tmpdir(), 'engram-model-'));
const hosts = new SeparateHosts(nodes + 1);
process.once('exit', () => hosts.remove());
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => process.exit(1));
hosts.attach();

const counts = new Map<string, number>();
const count = (what: string, times = 1): void => void counts.set(what, (counts.get(what) ?? 0) + times);
let [seed, failed] = [firstSeed, 0];
for (; seed === firstSeed || performance.now() < minutes * 60_000; seed++) {
  const directory = join(root, `${seed}`);
  mkdirSync(directory);
  const differences = await playRound({ seed: `${seed}`, hosts, directory, nodes, faults, forMs, count });
  console.log(`${(performance.now() / 60_000).toFixed(1)} min: seed ${seed}, ${differences.length} differences`);
  for (const difference of differences.slice(0, 10)) console.log(`  ${difference}`);
  if (differences.length > 0) failed++;
  else rmSync(directory, { recursive: true, maxRetries: 5 });
}
console.log(
  [...counts]
    .map((each) => each.join(' '))
    .sort()
    .join(' · '),
);
const rounds = `${seed - firstSeed} rounds`;
console.log(failed === 0 ? `PASSED: ${rounds}` : `FAILED: ${failed} of ${rounds}; data and logs are kept in ${root}`);
if (failed === 0) rmSync(root, { recursive: true });
process.exit(failed === 0 ? 0 : 1);

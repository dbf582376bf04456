/**
 * Calls the store of real library nodes, each on a host of its own, while they are killed, paused and cut off. Porcupine judges the
 * history of each key. In the end all keys are deleted or expire, and no node may keep any.
 *
 *   npm run durability:store -- [--minutes 10] [--seed 1] [--nodes 3 | --clients]
 *
 * It needs Go, and root, because it makes network namespaces. Nothing outside them is touched.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Random } from '@engram/kernel';
import { missingHosts, SeparateHosts } from '../../harness/separate-hosts.js';
import { within } from '../drill-cluster.js';
import { faultsOf } from '../model/faults.js';
import { LibraryNodes } from './library-nodes.js';

// They belong to the tests of another project, whose types this one cannot see.
const porcupine = new URL('../../../../packages/cluster/test/porcupine/', import.meta.url);
const [{ History }, { judge }] = [await import(`${porcupine}history.ts`), await import(`${porcupine}judge.ts`)];

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    seed: { type: 'string', default: '1' },
    nodes: { type: 'string', default: '3' },
    clients: { type: 'boolean', default: false },
  },
});
const [minutes, count] = [Number(values.minutes), values.clients ? 5 : Number(values.nodes)];
if (!(minutes > 0)) throw new Error('give --minutes above 0');
if (!Number.isInteger(count) || count < 3 || count > 9) throw new Error('give --nodes from 3 to 9');
if (missingHosts !== undefined) throw new Error(missingHosts);
if (Object.keys(networkInterfaces()).length > 0)
  throw new Error('run this with `unshare --net`, as the npm script does');

const callersPerNode = 4;
const patienceMs = 120_000;
/** With fewer, a run proves nothing. */
const answeredPerMinute = 200;

const root = mkdtempSync(join(tmpdir(), 'engram-store-'));
const hosts = new SeparateHosts(count);
process.once('exit', () => hosts.remove());
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => process.exit(1));

const random = Random.fromSeed(values.seed);
const nodes = new LibraryNodes(hosts, count, root, values.clients);
const history = new History(random.fork('calls'), () => nodes.nowMs());
history.readsUnderLease = true;
const violations: string[] = [];
let [answered, caused, untilMs] = [0, 0, Infinity];

async function call(number: number, caller: number): Promise<void> {
  const draws = random.fork(`caller ${number} ${caller}`);
  for (; nodes.nowMs() < untilMs; await pause(draws.below(draws.pick([5, 400])))) {
    if (!nodes.hasStarted(number)) continue;
    await history.callAtRandom(nodes.storeOf(number), draws.pick([300, 3_000, 10_000])).then(
      () => answered++,
      (error: Error & { retryable?: boolean }) => error.retryable || violations.push(`error: ${error.message}`),
    );
  }
}

async function breakThings(): Promise<void> {
  const draws = random.fork('faults');
  const faults = faultsOf(nodes, draws, 'all');
  for (; nodes.nowMs() < untilMs; caused++) {
    const [name, number] = [draws.pick(Object.keys(faults)), draws.pick([...nodes.members])];
    console.log(`${(nodes.nowMs() / 1_000).toFixed(1)} s: ${name}, node ${number}, after ${answered} answered calls`);
    await faults[name]!(number);
    hosts.connect();
    await within(patienceMs, 'a node has not started', async () => {
      const [ended] = nodes.ended();
      if (ended !== undefined) throw new Error(`node ${ended} has ended by itself`);
      return nodes.callers.every((each) => nodes.hasStarted(each));
    });
    await pause(2_000 + draws.below(6_000));
  }
}

async function empty(): Promise<void> {
  const store = nodes.storeOf(1);
  await history.scan(store, '', patienceMs);
  for (const [at, key] of [...history.calls.keys()].entries())
    await (at % 2 ? store.delete(key) : store.set(key, 1, { ttlMs: 100 }));
  await within(patienceMs, 'keys are left behind', async () =>
    (await nodes.askAll('keys')).every((keys) => keys === 0),
  );
}

try {
  await within(patienceMs, 'the cluster has not formed', () => nodes.areSettled());
  untilMs = nodes.nowMs() + minutes * 60_000;
  const callers = nodes.callers.flatMap((number) =>
    Array.from({ length: callersPerNode }, (_, caller) => call(number, caller)),
  );
  await Promise.all([breakThings(), ...callers]);
  await within(patienceMs, 'the cluster has not healed', () => nodes.areSettled());
  await empty();
} catch (error) {
  violations.push((error as Error).message);
}
await Promise.all(nodes.callers.map((number) => nodes.end(number)));
violations.push(...judge(history.calls));
if (answered < answeredPerMinute * minutes) violations.push(`only ${answered} calls were answered`);

const facts = { faults: caused, keys: history.calls.size, answered, ...history.counts };
console.log(
  Object.entries(facts)
    .map((fact) => fact.join(' '))
    .join(' · '),
);
for (const violation of violations.slice(0, 10)) console.log(`  ${violation}`);
if (violations.length === 0) rmSync(root, { recursive: true });
else writeFileSync(join(root, 'history.json'), JSON.stringify(Object.fromEntries(history.calls)));
console.log(violations.length === 0 ? 'PASSED' : `FAILED: data, logs and the history are kept in ${root}`);
process.exit(violations.length === 0 ? 0 : 1);

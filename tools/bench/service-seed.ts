/**
 * `node tools/run.mjs tools/bench/service-seed.ts BASELINE [ROUNDS]` compares the CPU time of a seed of `simulateService` in this
 * checkout and in another one. Both must be built. They take turns, each round in a new process.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

const [baseline, rounds = '5'] = process.argv.slice(2);
if (baseline === undefined || !/^[1-9]\d*$/.test(rounds))
  throw new Error('Pass the directory of a built checkout, and optionally the number of rounds.');

/** A leader works off a shared map. It passes `host`, so that every release can run it. */
const program = `
  import { startClusterNode } from '@engram/cluster';
  import { openSharedMap } from '@engram/gossip';
  import { simulateService } from '@engram/netsim';
  const test = {
    async start({ host, name, address, peers }) {
      const options = { host, id: name, listen: address, join: peers, dataDirectory: 'node' };
      const node = await startClusterNode(options, { apply() {}, snapshot: () => [], merge() {} });
      const jobs = await openSharedMap(Math.max, { swim: node.swim, directory: 'map' });
      void node.lead('worker', async ({ signal }) => {
        for (; !signal.aborted; await host.sleep(200)) for (const [id, done] of [...jobs]) if (!done) jobs.set(id, 1);
      });
      return jobs;
    },
    workload: (jobs, { host }) => (jobs.set(host.randomUUID(), 0), jobs.saved()),
    invariant: (all) => all.every((jobs) => [...jobs].every(([, done]) => done)),
  };
  const before = process.cpuUsage();
  const runs = await simulateService(() => test, { seeds: 5 });
  const { user, system } = process.cpuUsage(before);
  console.log(JSON.stringify({ ms: (user + system) / 1000 / runs.length, trace: runs.map(({ hash }) => hash).join() }));`;

const measure = (cwd: string): { ms: number; trace: string } =>
  JSON.parse(execFileSync(process.execPath, ['--input-type=module', '--eval', program], { cwd, encoding: 'utf8' }));

const ratios = Array.from({ length: Number(rounds) }, () => {
  const [other, own] = [measure(baseline), measure(join(import.meta.dirname, '../..'))];
  const traces = own.trace === other.trace ? 'the same traces' : 'different traces';
  console.log(`${own.ms.toFixed(0)} ms of CPU for a seed, baseline ${other.ms.toFixed(0)} ms, ${traces}`);
  return own.ms / other.ms;
}).sort((a, b) => a - b);
console.log(`median ratio ${ratios[ratios.length >> 1]!.toFixed(2)}`);

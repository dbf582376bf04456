/** Shows where warm nodes under load spend their processor time: `npm run profile -- --help`. */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { KeyMix } from '@engram/cli/bench';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { BenchContext, quickSizes } from '../bench-context.js';
import { complaintAboutBuild } from '../build-check.js';
import { createCorpus } from '../corpus.js';
import { runHttpLoad } from '../http-load.js';
import { callEngram, loadKeys, loadOf, type Next } from '../key-mix/loads.js';
import { usedSeconds } from '../node-cost.js';
import { CONNECTIONS } from '../peers/write-loads.js';
import { engramSystem } from '../peers/engram-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { Series } from '../rounds.js';
import { WriteSeries } from '../write-series.js';
import { callsIn, profileOf, type Call } from './cpu-profile.js';

const loads = ['stores', 'recalls', 'reads', 'key-mix', 'rest'] as const;
const KEYS = 20_000;

const help = `npm run profile -- [options]

Starts nodes of the build, warms them up, and samples what their main threads do. Prints for each node: the
parts of the program, the functions with most time of their own, and the tree of calls. Sampling makes everything slower, so
only the shares count.

--nodes 3        how many
--load stores    ${loads.join(', ')}
--warm-up 30     seconds of load before: the mix of keys for reads and key-mix, otherwise stores
--seconds 8      how long to sample
--least 2        percent; leaves out of the tree what takes less
--stale          allows a build that is older than the sources`;

const { values } = parseArgs({
  options: {
    help: { type: 'boolean', short: 'h', default: false },
    nodes: { type: 'string', default: '3' },
    load: { type: 'string', default: 'stores' },
    'warm-up': { type: 'string', default: '30' },
    seconds: { type: 'string', default: '8' },
    least: { type: 'string', default: '2' },
    stale: { type: 'boolean', default: false },
  },
});
const load = loads.find((known) => known === values.load);
const complaint =
  load === undefined
    ? `--load takes ${loads.join(', ')}.`
    : values.stale
      ? undefined
      : complaintAboutBuild(['apps/server']);
if (values.help) console.log(help);
else if (load === undefined || complaint !== undefined) {
  console.error(complaint);
  process.exitCode = 2;
} else await profile(load);

async function profile(load: (typeof loads)[number]): Promise<void> {
  const nodes = Number(values.nodes);
  const forMs = Number(values.seconds) * 1_000;
  const world = new BenchContext(quickSizes, createCorpus(quickSizes.memories, '1'), () => undefined);
  try {
    const ports = await freePorts(nodes);
    const inspected = (at: number) => ({ nodeArguments: [`--inspect=127.0.0.1:${ports[at]!}`] });
    const system = await engramSystem(world, nodes, inspected);
    const { servers } = await PeerCluster.start(system);
    const stores = new WriteSeries({
      label: '',
      servers,
      writes: system.writes,
      connections: CONNECTIONS,
      mayRefuse: true,
    });
    const mix = new KeyMix(KEYS);
    const byKey = (next: Next): Series =>
      new Series(
        loadOf('', servers, (count) => callEngram(servers, mix, next, count)),
        CONNECTIONS,
      );
    const reads = byKey(() => mix.read());
    const mixed = byKey(() => mix.next());
    const hasKeys = load === 'reads' || load === 'key-mix';
    if (hasKeys) await loadKeys(callEngram, servers, mix, CONNECTIONS);
    await (hasKeys ? mixed : stores).round(Number(values['warm-up']) * 1_000);

    /** Returns the number of requests. */
    const work = {
      stores: async () => {
        await stores.round(forMs);
        return (stores.perSecond.at(-1)! * forMs) / 1_000;
      },
      recalls: async () => {
        const bodies = Array.from({ length: 1_000 }, (_, at) => {
          const { memory_space: space } = JSON.parse(system.writes.bodies[at]!.toString()) as { memory_space: string };
          return Buffer.from(JSON.stringify({ cue: { text: world.corpus.cue(at).text }, spaces: [space] }));
        });
        const recalls = { path: '/api/v1/recall', bodies, expectStatus: 200, forMs };
        const connections = Math.ceil(CONNECTIONS / nodes);
        const results = await Promise.all(servers.map(({ url }) => runHttpLoad({ url, ...recalls, connections })));
        return results.reduce((sum, { answers }) => sum + answers, 0);
      },
      reads: async () => ((await reads.round(forMs)) * forMs) / 1_000,
      'key-mix': async () => ((await mixed.round(forMs)) * forMs) / 1_000,
      rest: () => pause(forMs, 0),
    }[load];
    const before = servers.map(usedSeconds);
    const working = work();
    const profiles = await Promise.all(ports.map((port) => profileOf(port, working)));
    const requests = await working;
    for (const [at, profile] of profiles.entries()) {
      const seconds = usedSeconds(servers[at]!) - before[at]!;
      const of = requests === 0 ? '' : ` for ${Math.round(requests)} requests of the whole cluster`;
      console.log(`\n── node ${at + 1}: ${seconds.toFixed(2)} s of processor time${of}`);
      print(callsIn(profile), requests === 0 ? undefined : (seconds * 1_000_000) / requests);
    }
  } finally {
    await world.close();
  }
}

/** @param micros The processor time of one request, if there were any. */
function print(all: Call, micros: number | undefined): void {
  const row = (share: number, text: string): void => {
    const time = micros === undefined ? '' : `${(share * micros).toFixed(0).padStart(6)} µs`;
    console.log(`${(share * 100).toFixed(1).padStart(5)} %${time}  ${text}`);
  };
  const functions = everyCall(all);
  for (const [title, nameOf, rows] of [
    ['parts', partOf, 16],
    ['functions, without what they call', ({ name, file }: Call) => `${name}  ${file}`, 24],
  ] as const) {
    console.log(`\n${title}`);
    const sums = new Map<string, number>();
    for (const call of functions) sums.set(nameOf(call), (sums.get(nameOf(call)) ?? 0) + call.own);
    for (const [name, share] of [...sums].sort(([, a], [, b]) => b - a).slice(0, rows)) row(share, name);
  }
  console.log('\ncalls');
  const tree = (call: Call, depth: number): void => {
    if (call.total < Number(values.least) / 100) return;
    row(call.total, `${' '.repeat(depth)}${call.name}  ${call.file}`);
    for (const called of call.calls) tree(called, depth + 1);
  };
  tree(all, 0);
}

function everyCall(call: Call): readonly Call[] {
  return [call, ...call.calls.flatMap(everyCall)];
}

/** A folder of this repository, a library, or what Node.js itself does. */
function partOf({ file, name }: Call): string {
  const own = /^(?:apps|packages)\/[^/]+\/src(?:\/[^/]+(?=\/))?/.exec(file)?.[0];
  return own ?? (file === '(engine)' ? name : file.startsWith('(node:') ? '(node)' : file);
}

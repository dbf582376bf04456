/**
 * Measures broadcasts among ten processes, next to Serf's user events in the same run: `npm run bench -- broadcasts`.
 *
 * Both have their default settings and payloads of 100 bytes. Rates are for the whole cluster, whose members send in
 * turn. Engram runs from its sources. Needs Linux, root, and the Debian packages `serf` and `nftables`, and takes about
 * four minutes. `--quick` only checks that it runs.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { describeMachine } from '../machine.js';
import { serfCommand, serfVersion } from '../membership/kinds.js';
import { openNetwork, type Network } from '../membership/network.js';
import type { Deliveries, Figures, Settings } from './measure.js';

const { values } = parseArgs({ options: { quick: { type: 'boolean', default: false } } });
const settings: Settings = values.quick
  ? { members: 3, idleSeconds: 2, steadySeconds: 1, stepSeconds: 1, rates: [20, 500], floodEach: 200 }
  : {
      members: 10,
      // One interval of Serf's full sync.
      idleSeconds: 30,
      steadySeconds: 10,
      stepSeconds: 3,
      rates: [10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000],
      floodEach: 20_000,
    };

const home = mkdtempSync(join(tmpdir(), 'engram-broadcasts-'));
process.once('exit', () => rmSync(home, { recursive: true, force: true }));
setTimeout(() => giveUp('Given up after 10 minutes.'), 600_000).unref();
const serf = serfCommand(home);
if (!serf || spawnSync('which', ['nft']).status !== 0) giveUp('Install the Debian packages `serf` and `nftables`.');
const networks = [await openNetwork(), await openNetwork()] as const;
for (const { uncounted } of networks) if (uncounted !== undefined) giveUp(`Cannot cut a member off: ${uncounted}.`);

const loadBefore = loadavg()[0]!;
const [loadEngram, loadSerf] = await Promise.all([
  prepare(settings, networks[0]),
  prepare({ ...settings, serf }, networks[1]),
]);
const theirs = await loadSerf();
const ours = await loadEngram();
const { cores, platform, node } = describeMachine();
console.log(
  [
    `${settings.members} processes · ${cores} cores, ${platform}, Node ${node} · Serf ${serfVersion(serf, networks[1])} · load ${loadBefore.toFixed(1)} at the start`,
    '',
    '| figure | Engram | Serf | Engram ÷ Serf |',
    '|---|--:|--:|--:|',
    numberRow('p50 at 20 a second', 'ms', ({ at20 }) => at20.p50Ms),
    numberRow('p99 at 20 a second', 'ms', ({ at20 }) => at20.p99Ms),
    textRow('deliveries at 50 a second', ({ at50 }) => counted(at50)),
    numberRow(
      `highest rate at which all arrive within a second, of steps up to ${settings.rates.at(-1)}`,
      '/s',
      ({ highestRate }) => highestRate,
    ),
    textRow('a member that is cut off for 3 s', ({ cut }) =>
      cut.arrived === 0
        ? 'misses it'
        : `gets it ${cut.repeated === 0 ? 'once' : 'repeatedly'}, after ${(cut.maxMs / 1_000).toFixed(1)} s`,
    ),
    textRow(
      'a broadcast of a process that is alone, mean of 1000 (Serf: by RPC)',
      ({ aloneMs }) => `${aloneMs.toFixed(2)} ms`,
    ),
    textRow(`deliveries in a flood of 3 s, at most ${settings.floodEach} from each member`, ({ flood }) =>
      counted(flood),
    ),
    textRow('false deaths under all these loads', ({ falseDeaths }) => `${falseDeaths}`),
    numberRow('idle traffic of a member', 'B/s', ({ idleBytesPerSecond }) => idleBytesPerSecond),
  ].join('\n'),
);
process.exit();

/** Starts a cluster, and measures what needs no CPU. The returned function measures the rest. */
async function prepare(given: Settings, network: Network): Promise<() => Promise<Figures>> {
  const script = join(import.meta.dirname, 'measure.ts');
  const [command, ...args] = network.inside([process.execPath, ...process.execArgv, script, JSON.stringify(given)]);
  const child = spawn(command!, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], serialization: 'advanced' });
  child.once('exit', () => child.killed || giveUp('A measurement has failed.'));
  await once(child, 'message');
  return async () => {
    child.send('go');
    const [figures] = (await once(child, 'message')) as [Figures];
    child.kill('SIGKILL');
    return figures;
  };
}

function numberRow(title: string, unit: string, read: (figures: Figures) => number): string {
  const [a, b] = [read(ours), read(theirs)];
  const short = (value: number): number => Number(value.toPrecision(3));
  return `| ${title} | ${short(a)} ${unit} | ${short(b)} ${unit} | ${b > 0 ? short(a / b) : ''} |`;
}

function textRow(title: string, read: (figures: Figures) => string): string {
  return `| ${title} | ${read(ours)} | ${read(theirs)} | |`;
}

function counted({ arrived, expected, repeated }: Deliveries): string {
  return `${arrived} of ${expected}${repeated > 0 ? `, and ${repeated} repeats` : ''}`;
}

/** The processes and namespaces end with this process. */
function giveUp(why: string): never {
  console.error(why);
  process.exit(1);
}

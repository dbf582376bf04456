/** Measures one system. `main.ts` starts it in a network namespace, and says when the machine is free for its load. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { loopbackTraffic } from '../membership/network.js';
import { nowMs } from './load.js';
import { cutOff, startSerfMember, startSwimMember, type Member } from './members.js';

export interface Settings {
  /** The command of Serf. Engram is measured without it. */
  readonly serf?: readonly string[];
  readonly members: number;
  readonly idleSeconds: number;
  readonly steadySeconds: number;
  readonly stepSeconds: number;
  readonly rates: readonly number[];
  readonly floodEach: number;
}

export interface Deliveries {
  readonly expected: number;
  readonly arrived: number;
  readonly repeated: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export interface Figures {
  readonly idleBytesPerSecond: number;
  readonly aloneMs: number;
  readonly cut: Deliveries;
  readonly at20: Deliveries;
  readonly at50: Deliveries;
  readonly highestRate: number;
  readonly flood: Deliveries;
  readonly falseDeaths: number;
}

if (!process.send) throw new Error('This changes the firewall of its network. Run `npm run bench -- broadcasts`.');
const settings = JSON.parse(process.argv[2]!) as Settings;
const { serf } = settings;
const start = (index: number, seed?: number): Promise<Member> =>
  serf ? startSerfMember(serf, index, seed) : startSwimMember(index, seed);
const members = [await start(0)];
members.push(...(await Promise.all(Array.from({ length: settings.members - 1 }, (_, index) => start(index + 1, 0)))));
const lone = await start(members.length);
let step = 0;

while (members.some(({ view }) => view.alive.size < members.length)) await sleep(100);
await sleep(4_000);
const idleBytesPerSecond = await measureIdle();
const cut = await measureCut();
process.send('waiting');
await once(process, 'message');

const deathsBefore = deaths();
const aloneMs = await measureAlone();
const at20 = await measureRate(20, settings.steadySeconds, 5_000);
const at50 = await measureRate(50, settings.steadySeconds, 5_000);
const highestRate = await findHighestRate();
const flood = await measureLoad(settings.floodEach, 0, 5_000);
// A suspicion needs this long to become a death.
await sleep(5_000);
const falseDeaths = deaths() - deathsBefore;
process.send({ idleBytesPerSecond, aloneMs, cut, at20, at50, highestRate, flood, falseDeaths } satisfies Figures);

function deaths(): number {
  return members.reduce((sum, { view }) => sum + view.deaths, 0);
}

async function measureIdle(): Promise<number> {
  const bytes = (): number => loopbackTraffic(readFileSync('/proc/self/net/dev', 'utf8')).bytes;
  const before = bytes();
  await sleep(1_000 * settings.idleSeconds);
  return (bytes() - before) / settings.idleSeconds / members.length;
}

async function measureAlone(): Promise<number> {
  const startMs = nowMs();
  const sent = await lone.call('send', { step: 0, startMs, everyMs: 0, count: 1_000 });
  return (nowMs() - startMs) / sent;
}

async function measureCut(): Promise<Deliveries> {
  const victim = members.at(-1)!;
  await victim.call('expect', ++step);
  const heal = cutOff(members.length - 1);
  await members[0]!.call('send', { step, startMs: nowMs(), everyMs: 0, count: 1 });
  await sleep(3_000);
  if ((await victim.call('tally')).distinct > 0) throw new Error('the firewall did not cut the member off');
  heal();
  // Serf's full sync comes within 30 s. The pause is for a second delivery.
  await collect([victim], 1, 32_000);
  await sleep(3_000);
  return collect([victim], 1, 0);
}

/** Gossip misses a deadline now and then at any rate, so only two failures in a row end the search. */
async function findHighestRate(): Promise<number> {
  let [highest, failures] = [0, 0];
  for (const rate of settings.rates) {
    const { arrived, expected, maxMs } = await measureRate(rate, settings.stepSeconds, 1_000);
    if (arrived === expected && maxMs <= 1_000) [highest, failures] = [rate, 0];
    else if (++failures === 2) break;
  }
  return highest;
}

async function measureRate(rate: number, seconds: number, waitMs: number): Promise<Deliveries> {
  // The repeats of the step before must not count against this one.
  await sleep(1_000);
  const result = await measureLoad(
    Math.ceil((rate * seconds) / members.length),
    (1_000 * members.length) / rate,
    waitMs,
  );
  const { arrived, expected, maxMs } = result;
  console.error(
    `… ${serf ? 'Serf' : 'Engram'}, ${rate} a second: ${arrived} of ${expected} within ${maxMs.toFixed(0)} ms`,
  );
  return result;
}

async function measureLoad(count: number, everyMs: number, waitMs: number): Promise<Deliveries> {
  step++;
  await Promise.all(members.map((member) => member.call('expect', step)));
  const startMs = nowMs() + 50;
  const sent = await Promise.all(
    members.map((member, index) =>
      member.call('send', { step, startMs: startMs + (index * everyMs) / members.length, everyMs, count }),
    ),
  );
  // A rate that was not reached counts as lost broadcasts. A flood has no rate to reach.
  const total = everyMs > 0 ? count * members.length : sent.reduce((sum, each) => sum + each);
  return collect(members, total * (members.length - 1), waitMs);
}

async function collect(receivers: readonly Member[], expected: number, waitMs: number): Promise<Deliveries> {
  const sum = async (field: 'distinct' | 'repeated'): Promise<number> =>
    (await Promise.all(receivers.map((member) => member.call('tally')))).reduce((all, tally) => all + tally[field], 0);
  const endMs = nowMs() + waitMs;
  while (nowMs() < endMs && (await sum('distinct')) < expected) await sleep(100);
  const delays = Float64Array.from(
    (await Promise.all(receivers.map((member) => member.call('delaysMs')))).flat(),
  ).sort();
  const at = (share: number): number => delays[Math.ceil(share * delays.length) - 1] ?? Number.NaN;
  return {
    expected,
    arrived: delays.length,
    repeated: await sum('repeated'),
    p50Ms: at(0.5),
    p99Ms: at(0.99),
    maxMs: at(1),
  };
}

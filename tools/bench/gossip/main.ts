/** How long a change of a shared map takes to reach ten processes, beside plain TCP: `npm run bench -- gossip`, after the build. */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { median } from '../ratio.js';

const PROCESSES = 10;
const { quick } = parseArgs({ options: { quick: { type: 'boolean' } } }).values;
const [WARM_UP, CHANGES, BURST] = quick ? [1, 5, 1_000] : [20, 100, 10_000];
const ways = { tcp: 'plain TCP to each (baseline)', port: 'map with its own port', swim: 'map over swim' } as const;
type Way = keyof typeof ways;
interface Usage {
  readonly cpuMs: number;
  readonly longestTurnMs: number;
}

const members: ChildProcess[] = [];

async function answerOf<Answer>(member: ChildProcess): Promise<Answer> {
  const [[answer]] = (await once(member, 'message', { signal: AbortSignal.timeout(60_000) })) as [[Answer]];
  return answer;
}

function ask<Answer>(member: ChildProcess, command: string, argument?: unknown): Promise<Answer> {
  member.send([command, argument]);
  return answerOf(member);
}

const askAll = <Answer>(command: string, argument?: unknown, asked = members): Promise<Answer[]> =>
  Promise.all(asked.map((member) => ask<Answer>(member, command, argument)));

/** Milliseconds from the first `set` until the last of the other processes has the last key. */
async function spread(way: Way, round: number, count: number): Promise<number> {
  const writer = members[round % PROCESSES]!;
  const keys = Array.from({ length: count }, (_, at) => `${at === count - 1 ? 'last' : at} ${way} ${round}`);
  const began = await ask<number>(writer, 'write', { way, keys });
  await pause(50);
  const others = members.filter((member) => member !== writer);
  return Math.max(...(await askAll<number>('arrival', keys.at(-1), others))) - began;
}

const rounded = (value: number): number => Number(value.toFixed(1));
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

try {
  const addresses: { readonly swim: string }[] = [];
  while (members.length < PROCESSES) {
    const member = fork(join(import.meta.dirname, 'member.mjs'), [`m${members.length}`, addresses[0]?.swim ?? ''], {
      execArgv: ['--expose-gc'],
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    members.push(member);
    await answerOf(member);
    addresses.push(await ask(member, 'addresses'));
  }
  await askAll('meet', addresses);
  await pause(2_000);

  const names = Object.keys(ways) as Way[];
  const times: Record<Way, number[]> = { tcp: [], port: [], swim: [] };
  for (let round = 0; round < WARM_UP + CHANGES; round++)
    for (const way of names) {
      const ms = await spread(way, round, 1);
      if (round >= WARM_UP) times[way].push(ms);
    }
  console.log(`One change reaches ${PROCESSES} processes, ${CHANGES} times. Aim: at most 100 ms.`);
  console.table(
    names.map((way) => ({
      way: ways[way],
      'median, ms': rounded(median(times[way])),
      'slowest, ms': rounded(Math.max(...times[way])),
      'median ÷ baseline': rounded(median(times[way]) / median(times.tcp)),
    })),
  );

  const bursts = [];
  for (const [round, way] of [...names, ...names, ...names].entries()) {
    const heapBefore = await askAll<number>('heapBytes');
    const before = await askAll<Usage>('usage');
    await askAll('watch');
    const ms = await spread(way, (WARM_UP + CHANGES + round) * PROCESSES, BURST);
    // The maps hash the new keys afterwards, which counts as their CPU and must not slow the next burst.
    await pause(way === 'tcp' ? 500 : 3_000);
    const after = await askAll<Usage>('usage');
    const heapAfter = await askAll<number>('heapBytes');
    bursts.push({
      way: ways[way],
      ms: rounded(ms),
      'CPU per process, ms': rounded(sum(after.map(({ cpuMs }, at) => cpuMs - before[at]!.cpuMs)) / PROCESSES),
      'longest turn of a receiver, ms': rounded(Math.max(...after.slice(1).map(({ longestTurnMs }) => longestTurnMs))),
      'heap kept, MB': rounded(Math.max(...heapAfter.map((bytes, at) => bytes - heapBefore[at]!)) / 1e6),
    });
  }
  console.log(
    `${BURST} keys, set in one loop, reach ${PROCESSES} processes, three times. The baseline stores nothing.`,
  );
  console.table(bursts);
} finally {
  for (const member of members) member.kill();
}

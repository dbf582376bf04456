/**
 * Large and lively shared maps, beside Yjs: `npm run bench -- map-size`. Names of parts (`join`, `change`, `opening`, `heal`)
 * select them.
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { median } from '../ratio.js';
import { installPackages, missingPackage } from '../search/peer-packages.js';
import { heals } from './heal.js';
import type { Command } from './size-member.js';
import { openReplica, subjects, type Replica, type Subject } from './subjects.js';

const { values, positionals } = parseArgs({ options: { quick: { type: 'boolean' } }, allowPositionals: true });
const { quick = false } = values;
const all = Object.keys(subjects) as Subject[];
const ours = all.filter((subject) => subject !== 'yjs');
const rounded = (value: number, digits = 2): number => Number(value.toFixed(digits));

async function ask<Answer>(member: ChildProcess, command?: Command, argument?: unknown): Promise<Answer> {
  if (command) member.send([command, argument]);
  const [[answer]] = (await once(member, 'message', { signal: AbortSignal.timeout(120_000) })) as [[Answer]];
  return answer;
}

/** The CPU is that of both processes. The turns include the filling of the source, and its handover when it closes. */
async function joinOnce(subject: Subject, keys: number): Promise<{ cpuMs: number; turnMs: number }> {
  const start = (): ChildProcess =>
    fork(join(import.meta.dirname, 'size-member.ts'), [subject], {
      execArgv: [...process.execArgv, '--max-old-space-size=4096'],
    });
  const members = [start(), start()] as const;
  const askBoth = (command?: Command) => Promise.all(members.map((member) => ask<number>(member, command)));
  try {
    await askBoth();
    const address = await ask(members[0], 'fill', keys);
    await askBoth('begin');
    const size = await ask(members[1], 'join', address);
    if (size !== keys) throw new Error(`${subjects[subject]} has opened with ${String(size)} of ${keys} keys.`);
    const [sourceMs, joinerMs] = await askBoth('cpuMs');
    await ask(members[0], 'close');
    return { cpuMs: sourceMs! + joinerMs!, turnMs: Math.max(...(await askBoth('longestTurnMs'))) };
  } finally {
    for (const member of members) member.kill();
  }
}

async function joining(): Promise<void> {
  const rows = [];
  for (const keys of quick ? [5_000] : [100_000, 1_000_000]) {
    const runs = new Map(all.map((subject) => [subject, [] as Awaited<ReturnType<typeof joinOnce>>[]]));
    for (let round = 0; round < (keys === 100_000 ? 3 : 1); round++)
      for (const subject of all) runs.get(subject)!.push(await joinOnce(subject, keys));
    const cpuOf = (subject: Subject): number => median(runs.get(subject)!.map(({ cpuMs }) => cpuMs));
    for (const subject of all)
      rows.push({
        map: subjects[subject],
        keys,
        'CPU, ms': rounded(cpuOf(subject), 0),
        '÷ Yjs': rounded(cpuOf(subject) / cpuOf('yjs')),
        'longest turn, ms': rounded(Math.max(...runs.get(subject)!.map(({ turnMs }) => turnMs)), 0),
      });
  }
  console.log('A new process joins one that has the keys. Aims: at most 1.2 times the CPU of Yjs, and turns of 50 ms.');
  console.table(rows);
}

/** Both ends are in this process. Each change waits for the one before. */
async function changing(): Promise<void> {
  const changes = quick ? 100 : 4_000;
  const measurers = new Map<Subject, () => Promise<number>>();
  const replicas: Replica[] = [];
  for (const subject of all) {
    const writer = await openReplica(subject);
    for (let key = 0; key < 5_000; key++) writer.set(`user-${key}`, 0);
    const reader = await openReplica(subject, { peers: [writer.address] });
    await reader.settled;
    replicas.push(reader, writer);
    let arrived = (): void => undefined;
    reader.onReceived(() => arrived());
    let count = 0;
    measurers.set(subject, async () => {
      const since = process.cpuUsage();
      for (let change = 0; change < changes; change++) {
        count += 1;
        writer.set(`user-${count % 10_000}`, count);
        await new Promise<void>((resolve) => (arrived = resolve));
      }
      // A shared map hashes its changes a second later, which is part of their cost.
      if (subject !== 'yjs' && !quick) await pause(1_100);
      const { user, system } = process.cpuUsage(since);
      return (user + system) / changes;
    });
  }
  const costs = new Map(all.map((subject) => [subject, [] as number[]]));
  for (let round = 0; round < 6; round++)
    for (const subject of all) {
      const cost = await measurers.get(subject)!();
      if (round > 0) costs.get(subject)!.push(cost);
    }
  for (const replica of replicas) await replica.close();
  console.log(`One change until a peer has it, in five rounds of ${changes}. Aim: at most 3 times the CPU of Yjs.`);
  console.table(
    all.map((subject) => ({
      map: subjects[subject],
      'CPU, µs': rounded(median(costs.get(subject)!), 0),
      '÷ Yjs': rounded(median(costs.get(subject)!) / median(costs.get('yjs')!)),
    })),
  );
}

/** Three maps with 2 000 keys, which get new keys that last 3 s. */
async function livelyMaps(subject: Subject, perSecond: number) {
  const maps: Replica[] = [];
  while (maps.length < 3) maps.push(await openReplica(subject, { peers: maps.map(({ address }) => address) }));
  for (let key = 0; key < 2_000; key++) maps[0]!.set(`old-${key}`, key);
  let count = 0;
  const write = (): void => {
    count += 1;
    maps[count % 3]!.set(`session-${count}`, count, 3_000);
  };
  const timer = perSecond > 0 ? setInterval(write, 1_000 / perSecond) : undefined;
  return {
    openMs: [] as number[],
    peers: maps.map(({ address }) => address),
    async close() {
      clearInterval(timer);
      for (const map of maps.toReversed()) await map.close();
    },
  };
}

async function opening(): Promise<void> {
  const rows = [];
  for (const subject of ours) {
    const groups = [await livelyMaps(subject, 0), await livelyMaps(subject, 100)];
    await pause(quick ? 100 : 3_000);
    for (let round = 0; round < (quick ? 3 : 31); round++)
      for (const { peers, openMs } of groups) {
        const began = performance.now();
        const map = await openReplica(subject, { peers });
        openMs.push(performance.now() - began);
        if (map.size < 2_000) throw new Error(`A map has opened with ${map.size} keys.`);
        await map.close();
        await pause(20);
      }
    for (const group of groups) await group.close();
    const [rest, lively] = groups.map(({ openMs }) => median(openMs)) as [number, number];
    rows.push({
      map: subjects[subject],
      'at rest, ms': rounded(rest, 1),
      'lively, ms': rounded(lively, 1),
      ratio: rounded(lively / rest),
    });
  }
  console.log(
    'A fourth map opens with 2 000 keys, at rest and under 100 new keys a second. Aim: a ratio of at most 1.5.',
  );
  console.table(rows);
}

async function healing(): Promise<void> {
  const members = quick ? 10 : 100;
  const rows = [];
  for (const subject of ours)
    for (const keys of quick ? [100] : subject === 'latest' ? [1_000, 10_000] : [1_000])
      for (const { differing, bytes, ms } of await heals(subject, members, keys, [0, 10, 100, 1_000]))
        rows.push({ map: subjects[subject], keys, differing, 'kB per member': rounded(bytes / members / 1e3, 1), ms });
  console.log(
    `${members} members heal a split into halves, in virtual time. The bytes should follow the keys that differ.`,
  );
  console.table(rows);
}

const parts: Record<string, () => Promise<void>> = { join: joining, change: changing, opening, heal: healing };
const unknown = positionals.find((name) => !(name in parts));
if (unknown !== undefined)
  throw new Error(`There is no part ${unknown}. The parts are ${Object.keys(parts).join(', ')}.`);
if (missingPackage('yjs')) installPackages(['yjs']);
for (const [name, run] of Object.entries(parts))
  if (positionals.length === 0 || positionals.includes(name)) await run();

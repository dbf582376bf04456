/** What a client of `openCluster` costs beside node-redis, what many cost a node, and how long a takeover delays calls. */
import { readdirSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { ask } from '../ask.js';
import { residentBytes } from '../process-facts.js';
import { median, pairedRatio } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { cpuMsOf, end, Lab, type Backend, type Servers } from './lab.js';

const idleMs = 8_000;

if (process.argv.includes('--isolated')) {
  const lab = new Lab();
  try {
    const [nodes, redis] = await Promise.all([lab.plainNodes(), lab.redis()]);
    // The primaries spread within this time.
    await pause(15_000);
    await compareStarts(lab, [nodes.backend, redis.backend]);
    await addClients(lab, nodes);
    await lab.endAll();
    await takeOver(lab);
  } finally {
    await lab.endAll();
  }
} else await runIsolated();

async function compareStarts(lab: Lab, backends: readonly Backend[]): Promise<void> {
  const runs = backends.map((): number[][] => []);
  for (let round = 0; round < 11; round++)
    for (const [at, backend] of backends.entries()) {
      const child = lab.start('caller', backend);
      runs[at]!.push([await ask<number>(child), residentBytes(child.pid!).total / 1e6]);
      await end(child);
    }
  console.log('| | client | node-redis | ratio |\n|---|--:|--:|--:|');
  for (const [column, title] of ['from the start to the first answer, ms', 'RAM, MB'].entries()) {
    const [own, peer] = runs.map((each) => each.map((run) => run[column]!)) as [number[], number[]];
    console.log(
      `| ${title} | ${median(own).toFixed(0)} | ${median(peer).toFixed(0)} | ${pairedRatio(own, peer).value.toFixed(2)} |`,
    );
  }
}

/** Each client has its own connections, although they share a process. */
async function addClients(lab: Lab, { backend, servers }: Servers): Promise<void> {
  const descriptors = (): number => readdirSync(`/proc/${servers[0]!.pid}/fd`).length;
  const [before, child] = [descriptors(), lab.start('caller', backend)];
  await ask(child);
  console.log('\n| clients | further connections of a node | its idle CPU, % |\n|--:|--:|--:|');
  for (const [clients, added] of [
    [20, 19],
    [200, 180],
  ] as const) {
    await ask(child, { addClients: added });
    await pause(3_000);
    const usedMs = cpuMsOf(servers);
    await pause(idleMs);
    const percent = (100 * (cpuMsOf(servers) - usedMs)) / servers.length / idleMs;
    console.log(`| ${clients} | ${descriptors() - before} | ${percent.toFixed(1)} |`);
  }
}

async function takeOver(lab: Lab): Promise<void> {
  const backend = { directory: lab.directory() };
  const longestMs: number[] = [];
  let holder = lab.start('caller', backend);
  await ask(holder);
  await ask(holder, { fill: 10_000 });
  for (let round = 0; round < 5; round++) {
    const next = lab.start('caller', backend);
    await ask(next);
    const calling = ask<number>(next, { callForMs: 1_000 });
    await pause(300);
    await end(holder);
    longestMs.push(await calling);
    holder = next;
  }
  console.log(
    `\nThe longest call when the holder of 10 000 keys is killed, ms: ${longestMs.map(Math.round).join(', ')}`,
  );
}

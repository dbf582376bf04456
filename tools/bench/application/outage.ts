/** What calls cost a process while they wait through an outage, beside the offline queue of node-redis. */
import { setTimeout as pause } from 'node:timers/promises';
import { ask } from '../ask.js';
import { residentBytes } from '../process-facts.js';
import { runIsolated } from '../run-isolated.js';
import { cpuMsOf, end, Lab, type Servers } from './lab.js';

const reads = 50_000;
const [settleMs, measureMs] = [8_000, 20_000];

if (process.argv.includes('--isolated')) {
  const lab = new Lab();
  try {
    const peer = await measure(lab, await lab.redis(), 3);
    const rows = {
      'node-redis, no server': peer,
      'openCluster, no node': await measure(lab, await lab.plainNodes(), 3),
      'openCluster, one node of three': await measure(lab, await lab.plainNodes(), 2),
    };
    console.log(
      `| ${reads} reads wait | % of a core, seconds 8 to 28 | seconds 28 to 48 | ÷ node-redis | RAM, MB |\n|---|--:|--:|--:|--:|`,
    );
    for (const [title, { early, percent, mb }] of Object.entries(rows))
      console.log(
        `| ${title} | ${early.toFixed(2)} | ${percent.toFixed(2)} | ${(percent / peer.percent).toFixed(1)} | ${mb.toFixed(0)} |`,
      );
  } finally {
    await lab.endAll();
  }
} else await runIsolated();

async function measure(
  lab: Lab,
  { backend, servers }: Servers,
  killed: number,
): Promise<{ early: number; percent: number; mb: number }> {
  const child = lab.start('waiter', backend);
  await ask(child);
  await Promise.all(servers.slice(0, killed).map(end));
  // node-redis rejects what it has written before it notices the loss.
  await pause(1_000);
  await ask(child, { reads });
  await pause(settleMs);
  const nextPercent = async (): Promise<number> => {
    const usedMs = cpuMsOf([child]);
    await pause(measureMs);
    return (100 * (cpuMsOf([child]) - usedMs)) / measureMs;
  };
  const result = {
    early: await nextPercent(),
    percent: await nextPercent(),
    mb: residentBytes(child.pid!).total / 1e6,
  };
  if ((await ask(child, { reads: 0 })) !== reads) throw new Error('some reads have stopped waiting');
  await lab.endAll();
  return result;
}

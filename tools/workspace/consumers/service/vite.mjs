/** Loads the jobs three times, as Vite does after edits. Prints how often those of an earlier load have run since. */
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer } from 'vite';

const vite = await createServer({ appType: 'custom', logLevel: 'error', server: { middlewareMode: true, ws: false } });
const loads = [];
const untilTicks = async (count) => {
  while (Math.min(...Object.values(loads.at(-1))) < count) await sleep(50);
};
const staleTicks = () => loads.slice(0, -1).reduce((sum, ticks) => sum + ticks.new + ticks.kept, 0);

while (loads.length < 3) {
  vite.moduleGraph.invalidateAll();
  loads.push((await vite.ssrLoadModule('/jobs.mjs')).ticks);
  await untilTicks(1);
}
const before = staleTicks();
await untilTicks(4);
console.log(staleTicks() - before);
process.exit();

/** The simulated figures of the manual: `npm run figures -w @engram/swim -- stalls`, or `-- 100` for broadcasts among 100 members. 1000 take five minutes and 3 GB. */
import { simulateSwim } from '../src/testing/index.js';
import { BroadcastWorld } from './broadcast-world.js';

for (const subject of process.argv.length > 2 ? process.argv.slice(2) : ['stalls', '100', '1000']) {
  if (subject === 'stalls') printStalls();
  else if (/^\d+$/.test(subject) && Number(subject) >= 2) await printBroadcasts(Number(subject));
  else throw new Error(`Give "stalls" or a number of members, not ${subject}.`);
}

/** One of five members is blocked. */
function printStalls(): void {
  const runs = 20;
  const lengths = { fast: [0.5, 1, 1.5, 2, 3], lan: [3, 4, 5, 6, 8], wan: [25, 30, 35, 40, 50] };
  for (const preset of ['fast', 'lan', 'wan'] as const)
    for (const seconds of lengths[preset]) {
      let deaths = 0;
      for (let seed = 1; seed <= runs; seed++) {
        const cluster = simulateSwim({ nodes: 5, seed, preset });
        cluster.runUntilConverged();
        cluster.run({ forMs: 3_000 + cluster.world.random('phase').below(5_000) });
        cluster.pause('n4', 1_000 * seconds);
        cluster.run({ forMs: 2_000 * seconds });
        if (cluster.changes.some(({ effect }) => effect.kind === 'member-dead')) deaths++;
      }
      console.log(`${preset}, blocked for ${seconds} s: declared dead in ${deaths} of ${runs} runs`);
    }
}

/** The members take turns to send 100 bytes, for five seconds in each row. */
async function printBroadcasts(members: number): Promise<void> {
  const sim = await BroadcastWorld.start(members);
  const { world } = sim;
  const metrics = () => sim.running.map(({ node }) => node!.metrics());
  const bytes = (): number =>
    metrics().reduce((sum, { datagrams, streams }) => sum + datagrams.bytesOut + streams.bytesOut, 0);
  while (metrics().some(({ queued }) => queued.news > 0)) await sim.run(1_000);
  let turn = 0;
  for (const { rate, crashes } of [
    { rate: 20, crashes: 0 },
    { rate: 50, crashes: 0 },
    { rate: 20, crashes: Math.floor(members / 100) },
  ]) {
    for (const { name } of world.random('crashes').shuffle(sim.running).slice(0, crashes)) sim.crash(name, 'power');
    const { running } = sim;
    const count = 5 * rate;
    const expected = count * (running.length - 1);
    const bytesBefore = bytes();
    for (let index = 0; index < count; index++)
      world.at(world.nowMs + (1_000 * index) / rate, () => {
        void running[turn++ % running.length]!.node!.broadcast('evict', String(world.nowMs).padEnd(100));
      });
    await sim.run(5_000);
    const connections = Math.max(...metrics().map(({ streams }) => streams.open));
    // Neighbours compare their logs a second later.
    await sim.run(1_500);
    const heardCount = (): number => running.reduce((sum, { heard }) => sum + heard.length, 0);
    for (let seconds = 0; seconds < 30 && heardCount() < expected; seconds++) await sim.run(1_000);
    const delays = Float64Array.from(
      running.flatMap(({ heard }) => heard.splice(0).map(({ text, atMs }) => atMs - Number(text))),
    ).sort();
    const at = (share: number): string => delays[Math.floor(share * delays.length)]!.toFixed(1);
    console.log(
      `${members} members, ${rate} a second, ${crashes} crashed: ${delays.length} of ${expected} deliveries, p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, ` +
        `${((bytes() - bytesBefore) / delays.length).toFixed(0)} bytes each without IP headers, at most ${connections} connections of a member, ` +
        `${running.reduce((sum, { deathsSeen }) => sum + deathsSeen, 0)} deaths`,
    );
  }
}

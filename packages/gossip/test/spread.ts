/** How long a change takes to reach 100 simulated processes, and how many messages: `npm run spread -w @engram/gossip -- [seeds]`. */
import { MapWorld, peerLists } from './map-world.js';

const nodes = 100;
const seeds = Number(process.argv[2] ?? 20);
if (!Number.isInteger(seeds) || seeds < 1) throw new Error(`The number of seeds cannot be ${process.argv[2]}.`);

const rows = [];
// With one path to a process, loss measures the timeout of the simulated link.
for (const [lists, peersOf] of Object.entries(peerLists(nodes)))
  for (const loss of lists.includes('only') ? [0] : [0, 0.2]) {
    const times: number[] = [];
    let messages = 0;
    for (let seed = 1; seed <= seeds; seed++) {
      const world = new MapWorld({ seed, nodes, ...(peersOf && { peersOf }) });
      const random = world.world.random('loss');
      world.loses = () => random.chance(loss);
      world.processes[random.below(nodes)]!.set('key', 1);
      times.push(world.msUntilAllHave('key', 1, 10_000));
      world.world.runFor(1_000);
      messages += world.pushes;
    }
    times.sort((a, b) => a - b);
    rows.push({
      'peer lists': lists,
      loss,
      'median, ms': times[seeds >> 1],
      'slowest, ms': times.at(-1),
      pushes: Math.round(messages / seeds),
      '÷ n log₂ n': Number((messages / seeds / (nodes * Math.log2(nodes))).toFixed(2)),
    });
  }
console.log(`${nodes} processes, ${seeds} seeds, virtual time, the delays of a local network`);
console.table(rows);

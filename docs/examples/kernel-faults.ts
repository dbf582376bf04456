/** Two simulated nodes under a schedule of faults, run twice to check that the runs are identical. */
import { msBetween, plusMs } from '@engram/kernel';
import { applyFaults, checkDeterminism, SimWorld } from '@engram/kernel/sim';

let transcript = '';
const report = checkDeterminism(7, (options) => {
  const world = new SimWorld({
    ...options,
    link: { loss: 0.05 },
    transcript: { kinds: ['fault', 'trace'], linesMax: 6 },
  });
  for (const { name, peer } of [
    { name: 'a', peer: 'b' },
    { name: 'b', peer: 'a' },
  ]) {
    world.addNode(name, (env) => {
      let heard = env.clock.now();
      env.datagrams.onReceive(() => {
        heard = env.clock.now();
      });
      const beat = () => {
        if (msBetween(heard, env.clock.now()) >= 500) env.trace('peer is silent');
        env.datagrams.send(`${peer}:7946`, Uint8Array.of(1));
        env.clock.schedule(plusMs(env.clock.now(), 100), beat);
      };
      beat();
      return {};
    });
  }
  applyFaults(world, [
    { atMs: 2_000, kind: 'block', from: ['a'], to: ['b'] },
    { atMs: 2_600, kind: 'heal' },
    { atMs: 5_000, kind: 'kill', node: 'b', how: 'power' },
    { atMs: 5_550, kind: 'restart', node: 'b' },
  ]);
  world.run({ untilMs: 6_000 });
  transcript = world.transcript.lines().join('\n');
  return world;
});
console.log(transcript);
console.log(report);

/* It prints:
    2.000000 s     block a -> b
    2.500000 s  b  peer is silent
    2.600000 s  b  peer is silent
    2.600000 s     heal
    5.000000 s  b  loses power
    5.500000 s  a  peer is silent
{
  same: true,
  hash: 'bd609598da7b2889',
  events: 223,
  draws: 580,
  streams: 6
}
*/

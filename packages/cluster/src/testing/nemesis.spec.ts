import { expect, test } from 'vitest';
import { Nemesis } from './nemesis.js';
import { Simulation } from './simulation.js';

/** What faults, 10 ms apart, do to a stand-in for a machine. Its process takes `stopsInMs` to stop. */
async function effectsOf(faults, stopsInMs = 150) {
  const simulation = new Simulation(1, 0);
  const { world } = simulation;
  const effects: string[] = [];
  const note = (what) => void effects.push(`${world.nowMs} ${what}`);
  const machine = {
    id: 'n1',
    isAlive: true,
    kill: () => ((machine.isAlive = false), note('kill')),
    stop: () => (world.at(world.nowMs + stopsInMs, () => (machine.isAlive = false)), note('stop')),
    restart: (disk = 'kept') => ((machine.isAlive = true), note(`start ${disk}`)),
    pause: (ms) => note(`pause ${ms}`),
    hangDisk: (ms) => note(`hang ${ms}`),
    copyDisk: () => (note('copy'), () => note('restore')),
  };
  const nemesis = new Nemesis(
    world,
    () => [machine],
    () => note('join'),
  );
  nemesis.schedule(faults.map((kind, at) => ({ atMs: 10 * at, node: 'n1', kind, forMs: 50 })));
  await simulation.run(stopsInMs + 200, undefined, 1_000);
  return effects.join(', ');
}

test.each([
  [['restart'], ''],
  [['join', 'pause', 'hung-disk'], '0 join, 10 pause 50, 20 hang 50'],
  [['kill', 'kill', 'pause', 'restart', 'restart'], '0 kill, 30 start kept'],
  [['stop', 'pause', 'kill', 'restart'], '0 stop, 20 kill, 30 start kept'],
  [['stop', 'restart'], '0 stop, 210 start kept'],
  [['older-disk'], '0 copy, 50 restore, 50 start kept'],
  [['older-disk', 'kill'], '0 copy, 10 kill, 50 restore'],
])('each of the faults %j happens only when it makes sense', async (faults, effects) => {
  expect(await effectsOf(faults)).toBe(effects);
});

test('a restart waits twelve seconds for a node that does not stop', async () => {
  expect(await effectsOf(['stop', 'restart'], 13_000)).toBe('0 stop, 12010 start kept');
});

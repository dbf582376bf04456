import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { fromSource } from '../source-program.js';
import { plantedBugs, type PlantedBug } from './planted-bugs.js';
import { runTrial } from './trial.js';

const sweep = fileURLToPath(new URL('sweep.ts', import.meta.url));

describe('a cluster of whole nodes under power cuts, kills, partitions and slow disks keeps what a quorum acknowledged', () => {
  const seen = new Map<string, number>();

  // To run more seeds: npm run sweep -w @engram/server -- --seeds 1..1000
  // In seed 420, a node that stops forgets that a write which it had forwarded may have arrived.
  test.each([7, 8, 9, 10, 420])('seed %i', async (seed) => {
    const report = await runTrial({ seed });
    for (const [fact, value] of Object.entries(report.facts)) seen.set(fact, (seen.get(fact) ?? 0) + value);
    expect(report.violations, `npm run sweep -w @engram/server -- --seeds ${seed} --transcript 400`).toEqual([]);
    expect(report.void).toBeUndefined();
  });

  test('and enough happened to prove it', () => {
    const needed = [
      'acknowledged',
      'unknown deadline_exceeded',
      'refused unavailable',
      'power-cut',
      'kill',
      'blackout',
      'partition',
      'one-way',
      'pause',
      'slow-disk',
      'provisional',
    ];
    expect(needed.filter((what) => (seen.get(what) ?? 0) === 0)).toEqual([]);
  });
});

describe('the trial detects that', () => {
  const trialsMax = 20;

  test.each(Object.values(plantedBugs).map((bug): [string, PlantedBug] => [bug.name, bug]))(
    '%s',
    async (_name, bug) => {
      const said: string[] = [];
      const seeds = Array.from({ length: trialsMax }, (_, at) => bug.seed + at);
      for (const seed of new Set([bug.likelySeed ?? bug.seed, ...seeds])) {
        said.push(...(await runTrial({ seed, bug, endsAt: bug.shows })).violations);
        if (bug.shows.test(said.join('\n'))) break;
      }
      expect(said.join('\n')).toMatch(bug.shows);
    },
  );
});

test('one seed produces the same history in every process', async () => {
  const { hash } = await runTrial({ seed: 3 });
  const printed = execFileSync(process.execPath, [...fromSource, sweep, '--seeds', '3', '--verbose'], {
    encoding: 'utf8',
  });
  expect(printed).toContain(`3 ${hash}`);
});

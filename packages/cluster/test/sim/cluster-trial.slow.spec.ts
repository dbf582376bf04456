import { describe, expect, test } from 'vitest';
import { runTrial } from './cluster-trial.js';
import { noticed, plantedBugs } from './planted-bugs.js';

describe('a cluster keeps every guarantee under kills, cuts, pauses, lost and full disks, damaged messages and new nodes', () => {
  // Three and five nodes. The seeds 2, 26 and 66 have empty partitions. `npm run sweep` runs many more.
  const seen = new Map<string, number>();

  test.each([1, 2, 3, 4, 5, 26, 66])('seed %i', async (seed) => {
    const report = await runTrial({ seed });
    for (const [fact, value] of Object.entries(report.facts)) seen.set(fact, (seen.get(fact) ?? 0) + value);
    expect(report.violations, `npm run sweep -w @engram/cluster -- --seeds ${seed} --transcript 400`).toEqual([]);
    expect(report.void).toBeUndefined();
  });

  test('and the runs were not trivial', () => {
    const rare = [
      'acknowledged',
      'indeterminate',
      'refused not-primary',
      'refused no-lease',
      'position reached',
      'primary-changed',
      'voters-changed',
      'stepped-down',
      'node-joined',
      'move-started',
      'replicas-changed',
      'disksLost',
      'corrupt-entry',
      'entries-diverged',
      'entries-reappended',
      'open-snapshot',
      'a copy is served from the log',
      'a window is full',
      'an empty partition moves',
      'an empty partition is handed over',
    ];
    expect(rare.filter((what) => (seen.get(what) ?? 0) === 0)).toEqual([]);
  });
});

test('it does so as well if an engine outside of the cluster keeps its map', async () => {
  const report = await runTrial({ seed: 2, isExternal: true });
  expect(report.violations, 'npm run sweep -w @engram/cluster -- --seeds 2 --external').toEqual([]);
  expect(report.void).toBeUndefined();
});

describe('the trial detects that', () => {
  test.each(plantedBugs.map((bug) => [bug.name, bug] as const))('%s', async (_name, bug) => {
    expect(await noticed(bug)).toMatch(bug.shows);
  });
});

test('one seed gives one history', async () => {
  const hash = async () => (await runTrial({ seed: 3, forMs: 3_000 })).hash;
  const first = await hash();
  expect(await hash()).toBe(first);
});

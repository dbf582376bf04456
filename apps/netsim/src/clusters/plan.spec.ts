import { expect, test } from 'vitest';
import { faultsFromMs, memoriesStorm, memoryScenarios, yearMs } from '../memories/scenarios.js';
import { endOf, nodesOf } from './fault.js';
import { checkClusterPlan, clusterCommandOf, clusterPlanOf } from './plan.js';
import { clusterScenarioNamed, clusterScenarios } from './scenarios.js';

const storm = (choices = {}) => clusterPlanOf(memoriesStorm, { seed: '1', nodes: 3, habits: [], ...choices });

test.each([...clusterScenarios, ...memoryScenarios])('the seed determines a valid plan of $name', (scenario) => {
  const plan = clusterPlanOf(scenario, { seed: '1' });
  const times = plan.schedule.map(({ atMs }) => atMs);
  expect(clusterPlanOf(scenario, { seed: '1' })).toEqual(plan);
  expect(() => checkClusterPlan(plan)).not.toThrow();
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(times[0]).toBeGreaterThanOrEqual(faultsFromMs);
  expect(plan.quietAtMs).toBeGreaterThanOrEqual(Math.max(...plan.schedule.map(endOf)));
});

test.each([
  ['reads', /^$/],
  ['joiner', /^join n4$/],
  ['upgrade', /^stop n1,restart n1$/],
  ['clocks', /^(jump-wall-clock n\d),\1$/],
  ['lost-disk', /^(kill|stop) (n\d),restart \2$/],
  ['firewall', /^firewall n\d$/],
  ['bad-disk', /^(slow|hung)-disk n\d$/],
  ['broken-link', /^block (n\d) (n\d),(block \2 \1,)?heal$/],
  ['takeovers', /^(heal,partition( n\d){3},){2}heal$/],
  ['zones', /^(kill n1,kill n2,restart n1,restart n2|kill n3,restart n3|partition (n1 n2 n3|n3 n1 n2),heal)$/],
])('the habit %s adds only its own faults to a storm', (habit, added) => {
  for (const seed of ['1', '2', '3', '4']) {
    const faults = storm({ seed, habits: [habit], faults: ['pause'] }).schedule.filter(({ kind }) => kind !== 'pause');
    expect(faults.map((fault) => [fault.kind, ...nodesOf(fault)].join(' ')).join()).toMatch(added);
  }
});

test('a wrong clock is set right, and a broken link breaks again after each heal but the last', () => {
  const { schedule } = storm({ habits: ['clocks', 'broken-link'], faults: ['partition'] });
  const timesOf = (wanted) => [...new Set(schedule.flatMap(({ kind, atMs }) => (kind === wanted ? atMs : [])))];
  expect(schedule.flatMap(({ byMs }) => byMs ?? []).sort()).toEqual([-yearMs, yearMs]);
  expect([...timesOf('block'), 17_000]).toEqual([faultsFromMs, ...timesOf('heal')]);
});

test('disks fill up only in a storm with that habit', () => {
  const fills = (habits) =>
    ['1', '2', '3'].some((seed) => storm({ seed, habits }).schedule.some(({ kind }) => kind === 'full-disk'));
  expect([fills([]), fills(['full-disks'])]).toEqual([false, true]);
});

test.each([
  ['failover', {}, ''],
  ['failover', { nodes: 6 }, ' --nodes 6'],
  ['memories-linearizable', {}, ' --nodes 3'],
  ['memories-storm', { nodes: 3, habits: [] }, ' --nodes 3 --habits none'],
  [
    'memories-storm',
    { nodes: 4, habits: ['keys', 'liar'], faults: ['kill'] },
    ' --nodes 4 --habits keys,liar --faults kill',
  ],
])('the command of %s repeats the choices %j', (name, choices, flags) => {
  const command = clusterCommandOf(clusterPlanOf(clusterScenarioNamed(name), { seed: '7', ...choices }));
  expect(command.split(' run ').at(-1)).toBe(`${name} --seed 7${flags}`);
});

const memories = { partitions: 1, clients: 1_024, pauseMsMax: 1, habits: [] };
test.each([
  [{ names: ['n1', 'n2'] }, '3 to 6 nodes, not 2'],
  [{ names: [...'abcdefg'] }, '3 to 6 nodes, not 7'],
  [{ schedule: [{ kind: 'disturb', from: '*', to: 'n9' }] }, 'a fault of n9'],
  [{ flaw: 'unheard-of' }, 'unheard-of'],
  [{ memories: { ...memories, partitions: 0 } }, 'from 1 to 1024'],
  [{ memories: { ...memories, clients: 1_025 } }, 'from 1 to 1024'],
  [{ memories: { ...memories, habits: 'keys' } }, 'need habits'],
  [{ quietAtMs: 0 }, 'at most 3600000 ms'],
  [{ quietAtMs: 3_600_001 }, 'at most 3600000 ms'],
])('a plan with %j is refused', (change, message) => {
  const plan = { ...storm(), memories, quietAtMs: 3_600_000 };
  expect(() => checkClusterPlan(plan)).not.toThrow();
  expect(() => checkClusterPlan({ ...plan, ...change })).toThrow(message);
});

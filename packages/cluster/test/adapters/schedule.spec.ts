import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { schedule } from '../../src/adapters/schedule.js';
import { cronTimetable } from '../../src/adapters/schedule/cron-timetable.js';
import { nextTick, withTick } from '../../src/adapters/schedule/started-ticks.js';
import { simulatedNodes } from './simulated-nodes.js';

const hour = 3_600_000;

/** `late` is by the true time, which no skew touches. */
async function scheduled(job = () => undefined, skews = [], nodes = 3, forMs = 5_000) {
  const cluster = await simulatedNodes(nodes);
  const zero = cluster.nodes[0].latest.env.wallClockMs() - cluster.nowMs;
  skews.forEach((ms, at) => cluster.nodes[at].skew(ms));
  const [runs, errors] = [[], []];
  const follow = (machine) =>
    machine.within(async (node) => {
      const run = (run) => {
        runs.push({ machine, tick: run.tick.getTime(), late: zero + cluster.nowMs - run.tick });
        return job(run, node);
      };
      return schedule(node, 'job', '* * * * * *', run, { onError: (error) => errors.push(error) });
    });
  const schedules = await cluster.settle(Promise.all(cluster.nodes.map(follow)));
  await cluster.run(forMs);
  function expectEachOnce() {
    expect(runs.map(({ tick }) => tick).sort()).toEqual(runs.map((_, at) => runs[0].tick + 1_000 * at));
    expect(zero + cluster.nowMs - runs.at(-1).tick).toBeLessThan(1_600);
    expect(Math.min(...runs.map(({ late }) => late))).toBeGreaterThan(-5);
  }
  return { cluster, runs, errors, schedules, follow, expectEachOnce, leader: () => runs.at(-1).machine };
}

test.each(
  someOf([
    [-hour, 0, hour],
    [hour, 0, 0],
    [0, -hour, 0],
    [0, 0, 0],
  ]),
)(
  'each tick starts once and not early, through failovers, with clocks off by %i, %i and %i ms @slow',
  async (...skews) => {
    const { cluster, runs, follow, leader, expectEachOnce } = await scheduled(undefined, skews);
    for (let round = 0; round < 3; round++) {
      // A kill between the record of a tick and its start is a crashed run, which is not repeated.
      const { length } = runs;
      await cluster.run(2_000, () => runs.length > length);
      const killed = leader();
      killed.kill('power');
      await cluster.run(12_000);
      expectEachOnce();
      killed.restart();
      await cluster.run(30_000, () => killed.isReady);
      await cluster.settle(follow(killed));
      await cluster.run(2_000);
    }
  },
);

test('nothing starts without a majority, and the missed ticks follow in order @slow', async () => {
  const { cluster, runs, expectEachOnce } = await scheduled();
  cluster.partition(...cluster.nodes.map((each) => [each]));
  const before = runs.length;
  await cluster.run(20_000);
  expect(runs).toHaveLength(before);
  cluster.heal();
  await cluster.run(35_000);
  expectEachOnce();
});

test('a schedule without a majority gives up its lead at once, and blames no job @slow', async () => {
  const { cluster, schedules, leader, errors } = await scheduled();
  const [machine, warnings] = [leader(), []];
  machine.onWarning = (line) => warnings.push(line);
  await cluster.run(1_000, () => (cluster.nodes[0].latest.env.wallClockMs() + 100) % 1_000 < 20, 10);
  for (const other of cluster.nodes) if (other !== machine) other.kill();
  await cluster.run(5_000);
  const stoppedAtMs = cluster.nowMs;
  await cluster.settle(machine.within(() => schedules[cluster.nodes.indexOf(machine)].stop()));
  expect(cluster.nowMs - stoppedAtMs).toBeLessThan(100);
  expect(warnings.join()).not.toContain('ignores its signal');
  expect(errors).toEqual([]);
});

test('a second schedule of one name replaces the first, and costs no tick', async () => {
  const { cluster, runs, follow, expectEachOnce } = await scheduled(undefined, [], 2, 2_000);
  expectEachOnce();
  const newer = await cluster.settle(Promise.all(cluster.nodes.map(follow)));
  await cluster.run(3_000);
  expectEachOnce();
  await cluster.settle(Promise.all(cluster.nodes.map((machine, at) => machine.within(() => newer[at].stop()))));
  runs.length = 0;
  await cluster.run(2_000);
  expect(runs).toEqual([]);
});

test('a leave, a stop and a job that throws cost no tick @slow', async () => {
  const { cluster, runs, errors, schedules, leader, expectEachOnce } = await scheduled(() => JSON.parse(''));
  leader().stop();
  await cluster.run(5_000);
  const stopped = leader();
  await cluster.settle(stopped.within(() => schedules[cluster.nodes.indexOf(stopped)].stop()));
  await cluster.run(5_000);
  expectEachOnce();
  expect(new Set(runs.map(({ machine }) => machine)).size).toBe(3);
  expect(errors.map(({ name }) => name)).toEqual(runs.map(() => 'SyntaxError'));
});

test('a run holds back the next, and one that crashes is not repeated @slow', async () => {
  let isFirst = true;
  const { cluster, runs, leader, expectEachOnce } = await scheduled((_, node) => {
    if (isFirst) return ((isFirst = false), node.swim.host.sleep(hour));
  });
  expect(runs).toHaveLength(1);
  leader().kill();
  await cluster.run(10_000);
  expectEachOnce();
});

test('a wrong pattern or time zone is refused at once', async () => {
  const { node } = (await simulatedNodes(1)).nodes[0];
  for (const pattern of ['daily', '61 * * * *', '0 0 31 2 *', '2099-01-01T00:00:00', 5])
    expect(() => schedule(node, 'job', pattern, () => {})).toThrow("pattern must be like '30 3 * * *'");
  expect(() => schedule(node, 'job', '@daily', () => {}, { timeZone: 'Berlin' })).toThrow('timeZone must be');
  expect(() => schedule(node, 'job', '@daily', () => {}, { timezone: 'UTC' })).toThrow('did you mean timeZone');
});

/** The ticks that start if a leader looks at each of the times. */
function ticksAt(pattern, timeZone, times) {
  const timetable = cronTimetable(pattern, timeZone, times[0]);
  const ticks = [];
  let started = [];
  for (const now of times)
    for (let tick; (tick = nextTick(timetable, started, times[0], now)) <= now; ticks.push(tick))
      started = withTick(timetable, started, tick);
  expect(started.length).toBeLessThanOrEqual(16);
  return ticks;
}

test.each([
  ['30 2 * * *', '2026-03-28T23:00Z', ['01:00']],
  ['30 2 * * *', '2026-10-24T23:00Z', ['00:30']],
  ['30 2,14 * * *', '2026-10-24T23:00Z', ['00:30']],
  ['30 * * * *', '2026-10-24T23:00Z', ['23:30', '00:30', '01:30', '02:30']],
])('%s in Berlin, when its clocks change after %s, starts at %s in UTC', (pattern, from, expected) => {
  const times = Array.from({ length: 16 }, (_, at) => Date.parse(from) + 1 + (at * hour) / 4);
  const ticks = ticksAt(pattern, 'Europe/Berlin', times);
  expect(ticks.map((tick) => new Date(tick).toISOString().slice(11, 16))).toEqual(expected);
});

test('after a long outage only the latest tick starts, and clocks that return neither repeat nor block ticks', () => {
  const hoursOf = (hours) =>
    ticksAt(
      '0 * * * *',
      'UTC',
      hours.map((at) => (1_000 + at) * hour),
    ).map((tick) => tick / hour - 1_000);
  expect(hoursOf([0.5, 1, 5.5, 6])).toEqual([1, 5, 6]);
  expect(hoursOf([0.5, 1, 4.5, 1.5, 2, 3, 4, 5])).toEqual([1, 4, 2, 3, 5]);
  const everyOther = Array.from({ length: 20 }, (_, at) => 2 * at + 2);
  expect(hoursOf([0.5, ...everyOther, ...everyOther])).toEqual(everyOther);
});

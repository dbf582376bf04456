import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../test/maps.js';
import { DiskWatch } from './disk-watch.js';

/** The disk of `a`, which appends without a pause and ticks every 100 ms. */
class Disk {
  announced: Record<string, number> = {};
  dead: string[] = [];
  lateMs = 0;
  nowMs = 0;
  isUnfit = false;
  isRefilling = false;
  #appendedMs = 0;
  readonly map = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c'])]);
  readonly watch = new DiskWatch({
    id: node('a'),
    outbox: { report: () => undefined },
    canLead: (id) => !this.dead.includes(id),
    syncMsOf: (id) => this.announced[id],
    isRefilling: () => this.isRefilling,
  });

  /** Returns the seconds until `isUnfit` changes, and stops there. Undefined if it does not. */
  run(syncMs: number, seconds: number): number | undefined {
    const [fromMs, was] = [this.nowMs, this.isUnfit];
    const at = (ms: number) => plusMs(instant(0), ms);
    while (this.nowMs < fromMs + 1_000 * seconds) {
      if (this.nowMs === this.#appendedMs) this.watch.appendBegan(at(this.nowMs));
      this.isUnfit = this.watch.watch(this.map, this.lateMs, at(this.nowMs));
      if (this.nowMs + 100 >= this.#appendedMs + syncMs) {
        this.watch.appendEnded(at(Math.max(this.nowMs, this.#appendedMs + syncMs)));
        this.#appendedMs = this.nowMs + 100;
      }
      this.nowMs += 100;
      if (this.isUnfit !== was) return (this.nowMs - fromMs) / 1_000;
    }
    return undefined;
  }
}

test.each([300, 1_500, 3_900])('a disk with syncs of %i ms beside fast ones is unfit within 25 seconds', (syncMs) => {
  const disk = new Disk();
  disk.run(2, 20);
  expect(disk.run(syncMs, 60)).toBeLessThan(25);
  expect(disk.watch.condition).toMatchObject({ state: 'slow', syncMs: expect.closeTo(syncMs, -3) });
});

test.each([
  ['its syncs are short, however fast the others are', 200, {}],
  ['the other disks are slow as well', 1_500, { announced: { b: 400, c: 400 } }],
  ['every quorum needs a slow disk', 1_500, { announced: { b: 1_500 } }],
  ['the others could not choose a primary without it', 1_500, { dead: ['b'] }],
  ['no follower has all its acknowledged entries', 1_500, { isRefilling: true }],
  ['the process is busy, and not the disk', 1_500, { lateMs: 400 }],
  ['all disks hang', 600_000, { announced: { b: 8_000, c: 8_000 } }],
])('a node keeps its partitions if %s', (_, syncMs, others) => {
  const disk = Object.assign(new Disk(), others);
  expect([disk.run(syncMs, 60), disk.watch.toHandOver]).toEqual([undefined, []]);
});

test('a disk that is ten times slower than the next is unfit, also if its times waver around the threshold', () => {
  const disk = Object.assign(new Disk(), { announced: { b: 34 } });
  for (let round = 0; round < 3 && !disk.isUnfit; round++) void (disk.run(300, 6) ?? disk.run(200, 6));
  expect(disk.isUnfit).toBe(true);
});

test('a disk seems slow long before that is confirmed, to its own node and to the others', () => {
  const disk = new Disk();
  const seemingSlow = () => [...'abc'].filter((id) => disk.watch.seemsSlow(node(id), disk.map));
  disk.run(1_000, 4);
  expect(seemingSlow()).toEqual([]);
  disk.run(1_000, 2);
  expect([seemingSlow(), disk.watch.condition.state]).toEqual([['a'], 'ok']);
  disk.announced = { b: 400, c: 400 };
  expect(seemingSlow()).toEqual([]);
  disk.announced = { b: 8_000, c: 400 };
  expect(seemingSlow()).toEqual(['b']);
});

test('a few slow seconds change nothing', () => {
  const disk = new Disk();
  for (let round = 0; round < 5; round++) expect([disk.run(2, 20), disk.run(1_500, 6)]).toEqual([undefined, undefined]);
});

test('a slow node leads again at once when another one fails', () => {
  const disk = new Disk();
  disk.run(1_500, 60);
  disk.dead = ['c'];
  expect(disk.run(1_500, 60)).toBe(0.1);
});

test('after each relapse, a disk must be fast for twice as long', () => {
  const disk = new Disk();
  const waits = [1, 2, 3].map(() => (disk.run(1_500, 60), disk.run(2, 600)!));
  expect(waits.map((seconds) => Math.floor(seconds / 10) * 10)).toEqual([30, 60, 120]);
});

test.each([
  ['slow syncs', 5, 0, true],
  ['slow syncs of a disk that has been fast', 0.5, 0, false],
  ['slow syncs in a process whose ticks are late', 5, 50, false],
])('whether the disk is the bottleneck, with %s', (_, earlierMs, lateMs, expected) => {
  const disk = Object.assign(new Disk(), { lateMs });
  disk.run(earlierMs, 1);
  disk.run(5, 5);
  expect(disk.watch.isBottleneck(plusMs(instant(0), disk.nowMs))).toBe(expected);
});

test('a short lull in a busy process does not make its disk the bottleneck', () => {
  const disk = Object.assign(new Disk(), { lateMs: 50 });
  disk.run(5, 5);
  disk.lateMs = 0;
  const after = (seconds) => (disk.run(5, seconds), disk.watch.isBottleneck(plusMs(instant(0), disk.nowMs)));
  expect([after(4), after(4)]).toEqual([false, true]);
});

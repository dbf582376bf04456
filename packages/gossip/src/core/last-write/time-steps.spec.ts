import { expect, test } from 'vitest';
import { ownTime } from '../shared-time.js';
import { LastWriteRecords } from './last-write-records.js';

const minuteMs = 60_000;
const ttlMs = 5_000;
let starts = 0;

/** A process that takes every sender to go by its own time, as it does when the news of a step is lost. */
class Process {
  readonly records = new LastWriteRecords(`${++starts}`.padStart(10, '0'));

  constructor(aheadMs = 0) {
    this.records.basis = ownTime;
    this.records.advance(1_800_000_000_000 + aheadMs);
    this.records.opened();
  }

  /** For how long it will show the key. */
  get leftMs(): number {
    return this.records.has('key') ? this.records.nextExpiry - this.records.nowMs : 0;
  }

  sets(isTied = false): this {
    this.records.set('key', '1', ttlMs, isTied);
    return this;
  }

  copies({ records }: Process): this {
    for (const [tree, key] of records.all()) this.records.mergeText(tree, key, records.textOf(tree, key)!);
    return this;
  }

  steps(ms: number): this {
    this.records.timeSteps(ms);
    return this.waits(ms);
  }

  waits(ms: number): this {
    this.records.advance(this.records.nowMs + ms);
    return this;
  }
}

test('a deadline follows a step once, although its postponed copy arrives before that step', () => {
  const first = new Process().copies(new Process().sets());
  const holder = new Process().copies(first);
  first.steps(minuteMs);
  const newcomer = new Process().copies(first);
  expect(holder.copies(first).steps(minuteMs).leftMs).toBe(ttlMs);
  expect(newcomer.steps(minuteMs).leftMs).toBe(ttlMs);
});

test.each([0, minuteMs])('steps to and fro do not add up, whoever holds the key: written %i ms ahead', (aheadMs) => {
  let holder = new Process(aheadMs).copies(new Process(aheadMs).sets());
  if (aheadMs === 0) holder.steps(minuteMs);
  for (let round = 0; round < 3; round++) holder = new Process().copies(holder.steps(-minuteMs)).steps(minuteMs);
  expect(holder.leftMs).toBe(ttlMs);
});

test('a key does not end early: it follows a second step forward in a process that has seen the first', () => {
  const first = new Process().copies(new Process().sets());
  const holder = new Process().copies(first);
  holder.copies(first.steps(minuteMs + 10)).steps(minuteMs);
  expect(holder.steps(minuteMs).leftMs).toBe(ttlMs);
});

test.each([false, true])('its writer ends a key on time after a step back, and not before: tied %s', (isTied) => {
  const writer = new Process(minuteMs).sets(isTied).steps(-minuteMs);
  const holder = new Process().copies(writer.waits(ttlMs - 1));
  expect(holder.records.has('key')).toBe(true);
  expect(holder.copies(writer.waits(1)).records.has('key')).toBe(false);
});

test('a key that has ended for its writer does not return with a postponed copy', () => {
  const writer = new Process().sets();
  const holder = new Process().copies(writer).steps(minuteMs);
  expect(writer.waits(ttlMs).copies(holder).leftMs).toBe(0);
  expect(holder.copies(writer).leftMs).toBe(0);
});

test('the end of a set takes no later write of its key', () => {
  const writer = new Process(minuteMs).sets().steps(-minuteMs);
  const other = new Process().copies(writer).waits(1_000).sets();
  expect(other.copies(writer.waits(ttlMs)).leftMs).toBe(ttlMs);
  expect(writer.copies(other).leftMs).toBe(1_000);
});

test('a process that only holds a key does not end it early, although it took an earlier time for its own', () => {
  const holder = new Process(minuteMs);
  const writer = new Process();
  writer.records.set('key', '1', 2 * minuteMs);
  expect(holder.copies(writer).steps(-minuteMs).leftMs).toBe(2 * minuteMs);
});

test('a writer whose clock was set ends no key by it', () => {
  const writer = new Process(minuteMs).sets().steps(-minuteMs);
  writer.steps(0).waits(2 * minuteMs);
  expect(writer.waits(-2 * minuteMs).records.has('key')).toBe(true);
});

test('a set that release 0.8.0 has stored follows no step, whoever passes it on', () => {
  const holder = new Process();
  const text = `["01a3185c500000000000000old.0",${holder.records.nowMs + 2 * minuteMs},1]`;
  holder.records.mergeText('writes', 'key', text);
  expect(holder.steps(minuteMs).records.textOf('writes', 'key')).toBe(text);
});

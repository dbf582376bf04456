import { instant, plusMs, type Instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SharedTime } from './shared-time.js';

const trueMs = 1_800_000_000_000;
const fastMs = 60_000;
const [shared, majority] = [2, 3];

/** A process with the peers a, b and c, each of which has sent a message. Clocks and times count from the true time. */
class Process {
  readonly #time = new SharedTime();
  readonly #clockMs: number;
  #elapsedMs = 0;

  constructor(clockMs: number) {
    this.#clockMs = clockMs;
    this.wait(0);
    for (const peer of ['a', 'b', 'c']) this.#time.asks(peer, false, this.#now);
  }

  get #now(): Instant {
    return plusMs(instant(0), this.#elapsedMs);
  }

  /** What it tells its peers. */
  get told(): { timeMs: number; standing: number; mayStep: boolean } {
    const [, offsetMs, standing, mayStep] = this.#time.reading(this.#now);
    const seconds = Math.round(Math.abs(this.#clockMs + offsetMs) / 1_000);
    return { timeMs: seconds * 1_000, standing, mayStep: mayStep === 1 };
  }

  /** The peers whose messages it marks. */
  get leftBehind(): string[] {
    return [...this.#time.leftBehind].sort();
  }

  takeAsked(): readonly string[] {
    return this.#time.takeNews();
  }

  wait(ms: number): void {
    this.#elapsedMs += ms;
    this.#time.read(trueMs + this.#clockMs + this.#elapsedMs, this.#now);
  }

  hears(peer: string, clockMs: number, timeMs = 0, standing = shared): void {
    this.wait(10);
    this.#time.heard(peer, this.#now, [trueMs + clockMs + this.#elapsedMs, timeMs - clockMs, standing, 0], this.#now);
  }
}

/** Its clock and that of b are fast. It has heard a and b twice, and c never. */
function recountWithoutOne(): Process {
  const process = new Process(fastMs);
  for (let round = 0; round < 2; round++) {
    process.hears('a', 0);
    process.hears('b', fastMs);
  }
  return process;
}

test('a recount waits for the first answer of a peer, which may end the majority', () => {
  const process = recountWithoutOne();
  expect(process.told).toMatchObject({ timeMs: 0, mayStep: true });
  process.hears('c', 0);
  expect(process.told).toEqual({ timeMs: 0, standing: shared, mayStep: false });
});

test('a peer that never answers holds up a majority for 3 s', () => {
  const process = recountWithoutOne();
  process.wait(2_900);
  expect(process.told.timeMs).toBe(0);
  process.wait(100);
  expect(process.told).toEqual({ timeMs: fastMs, standing: majority, mayStep: false });
});

test('a peer that has lost its vote counts as left behind by the step', () => {
  const process = new Process(fastMs);
  for (const peer of ['a', 'c', 'a', 'c']) process.hears(peer, 0);
  for (const peer of ['b', 'd', 'a', 'b', 'd']) process.hears(peer, peer === 'a' ? 0 : fastMs);
  process.wait(3_000);
  expect(process.told.timeMs).toBe(fastMs);
  expect(process.leftBehind).toContain('c');
});

test('a recount also asks a peer that it meets on the way', () => {
  const process = recountWithoutOne();
  expect(process.takeAsked()).toEqual(['a', 'b', 'c']);
  process.hears('d', 0);
  expect(process.takeAsked()).toContain('d');
});

test('a recount goes on when the peer that caused it takes its claim back', () => {
  const process = new Process(0);
  process.hears('a', 0);
  process.hears('b', fastMs);
  process.hears('c', fastMs, fastMs, majority);
  process.hears('c', fastMs);
  expect(process.told).toMatchObject({ timeMs: 0, mayStep: true });
  process.hears('a', 0);
  process.hears('b', fastMs);
  expect(process.told).toMatchObject({ timeMs: 0, mayStep: false });
});

test('a process claims a majority for its own time only once all peers have answered', () => {
  const process = new Process(0);
  process.hears('a', 0);
  process.hears('b', 0);
  expect(process.told.standing).toBe(shared);
  process.hears('c', fastMs);
  expect(process.told.standing).toBe(majority);
});

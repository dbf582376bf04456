/** What the patterns of a space cost: the first time, and after a few more memories. */
import { PerformanceObserver } from 'node:perf_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { openMemoryStore, type Operation } from '@engram/memory';
import type { BenchContext } from '../bench-context.js';
import type { Figure } from '../figure.js';
import { median, noiseOf } from '../ratio.js';

const ROUNDS = 5;
const ADDED = 100;
const FLUSHED = 5_000;

export async function measurePatterns(world: BenchContext): Promise<Figure> {
  const { sizes, corpus, progress } = world;
  const space = parseSpaceId('patterns');
  let stored = 0;
  const next = (count: number): Operation[] =>
    Array.from({ length: count }, () => {
      const { content, tags, when } = corpus.memory(stored % sizes.memories);
      const whenMs = Date.parse(when);
      const id = parseMemoryId(`m${(stored += 1)}`);
      return { kind: 'store', memory: { id, space, content, tags, confidence: 0.7, whenMs, storedAtMs: whenMs } };
    });
  progress(`patterns, storing ${sizes.memories} memories`);
  const store = await openMemoryStore({ directory: world.directory() });
  try {
    while (stored < sizes.memories) {
      store.merge(next(Math.min(FLUSHED, sizes.memories - stored)));
      await store.flush();
    }
    const heapBefore = heap();
    progress('patterns, the first time');
    const [fullMs, longest] = await timed(() => store.patterns(space));
    const bytes = (heap() - heapBefore) / sizes.memories;
    const later: number[] = [];
    const asked: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      progress(`patterns, ${ADDED} more, ${round + 1} of ${ROUNDS}`);
      const began = performance.now();
      store.merge(next(ADDED));
      await store.patterns(space);
      later.push(performance.now() - began);
      const [askedMs] = await timed(() => store.patterns(space, 'recent'));
      asked.push(askedMs);
    }
    return {
      name: 'patterns',
      title: `The patterns of a space with ${sizes.memories} memories`,
      bars: [],
      findings: [
        { label: 'the first time', value: fullMs / 1_000, unit: 's' },
        { label: `after ${ADDED} more memories`, value: median(later), unit: 'ms' },
        { label: 'first time ÷ after a few more', value: fullMs / median(later), unit: '×', aim: { atLeast: 50 } },
        { label: 'asked again, as a recall does', value: median(asked), unit: 'ms' },
        { label: 'longest turn of the event loop', value: longest.ms, unit: 'ms' },
        { label: 'the same without garbage collection', value: longest.workMs, unit: 'ms', aim: { atMost: 5 } },
        { label: 'memory of the process, for each memory of the space', value: bytes, unit: 'bytes' },
      ],
      noise: { ...noiseOf(later), baseline: `${ADDED} more memories`, unit: 'ms' },
      notes: ['Spaces whose patterns nobody has asked for cost nothing.'],
    };
  } finally {
    await store.close();
  }
}

function heap(): number {
  // The benchmarks start without this flag, and only a new context gets the function.
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}

/** A span of time, in milliseconds since the start of the process. */
interface Span {
  readonly startTime: number;
  readonly duration: number;
}

/** Turns that are shorter are not looked at. */
const longMs = 4;

/** The duration of the work, and its longest turn of the event loop, in milliseconds. */
async function timed(work: () => Promise<unknown>): Promise<readonly [number, { ms: number; workMs: number }]> {
  const collections: Span[] = [];
  const observer = new PerformanceObserver((list) => collections.push(...list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });
  const turns: Span[] = [];
  const began = performance.now();
  let last = began;
  let lastUsed = processorMs();
  let isOver = false;
  const tick = (): void => {
    const [now, used] = [performance.now(), processorMs()];
    // Other processes may have run in between.
    const duration = Math.min(now - last, used - lastUsed);
    if (duration > longMs) turns.push({ startTime: last, duration });
    [last, lastUsed] = [now, used];
    if (!isOver) setImmediate(tick);
  };
  setImmediate(tick);
  await work();
  isOver = true;
  const tookMs = performance.now() - began;
  // The observer hears of the last collections a little later.
  await pause(50);
  observer.disconnect();
  const workMs = turns.map((turn) => turn.duration - collections.reduce((sum, gc) => sum + overlapMs(turn, gc), 0));
  return [tookMs, { ms: Math.max(0, ...turns.map(({ duration }) => duration)), workMs: Math.max(0, ...workMs) }];
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function overlapMs(a: Span, b: Span): number {
  const end = Math.min(a.startTime + a.duration, b.startTime + b.duration);
  return Math.max(0, end - Math.max(a.startTime, b.startTime));
}

/**
 * Figure 4: the time from the spawn of a process to its first 200 on /readyz, compared with an empty node. After a kill,
 * to the answer of its first recall.
 */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { request } from 'undici';
import type { ServerProcess } from '../../e2e/harness/server-process.js';
import type { Figure } from '../figure.js';
import { FILLED_SPACE } from '../filled-node.js';
import { runHttpLoad } from '../http-load.js';
import { LatencyHistogram } from '../histogram.js';
import { countMemories, expectMemories } from '../node-api.js';
import { processorSeconds } from '../process-facts.js';
import { median, noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';
import { storeBody } from '../corpus.js';

const LOAD_MS = 1_000;

interface Series {
  readonly label: string;
  readonly startsMs: number[];
  /** Processor seconds of each start, which hardly depend on other work on the machine. */
  readonly processorS: number[];
  readonly latency: LatencyHistogram;
}

/** A node that was started, and how long that took. */
export interface Restart {
  readonly node: ServerProcess;
  readonly startMs: number;
  readonly processorS: number;
}

export async function measureStart(world: BenchContext): Promise<Figure> {
  const { sizes } = world;
  const filled = await world.filled();
  const series = (label: string): Series => ({ label, startsMs: [], processorS: [], latency: new LatencyHistogram() });
  const empty = series('empty directory (baseline)');
  const clean = series('after an orderly stop');
  const killed = series('after kill -9 under load, to the first recall');
  const replayed = series('store lost, the whole log applied again');
  // The log keeps 128 MiB: with more memories, its first ones are only in the store.
  const logHasAll = sizes.memories <= 300_000;
  const timed = (one: Series, { startMs, processorS }: Restart): void => {
    one.startsMs.push(startMs);
    one.processorS.push(processorS);
    one.latency.record(startMs);
  };

  /** Starts a node, checks that it has all memories, and stops it gracefully. */
  const start = async (one: Series, dataDirectory: string, expected: number): Promise<void> => {
    const node = await world.startNode(dataDirectory);
    timed(one, { node, startMs: node.startMs, processorS: processorSeconds(node.pid) ?? NaN });
    await expectMemories(node.url, FILLED_SPACE, expected);
    await node.kill('SIGTERM');
  };
  const copyOfFilled = (): string => {
    const copy = world.directory();
    cpSync(filled.dataDirectory, copy, { recursive: true });
    return copy;
  };

  for (let index = 0; index < sizes.starts; index += 1) {
    world.progress(`start-up, ${index + 1} of ${sizes.starts}`);
    await start(empty, world.directory(), 0);
    await start(clean, filled.dataDirectory, filled.memories);
    const copy = copyOfFilled();
    const restart = await restartAfterKill(world, await world.startNode(copy), copy);
    timed(killed, restart);
    await restart.node.kill('SIGTERM');
    if (!logHasAll) continue;
    const withoutStore = copyOfFilled();
    rmSync(join(withoutStore, 'store'), { recursive: true });
    await start(replayed, withoutStore, filled.memories);
  }
  await start(empty, world.directory(), 0);

  const all = [empty, clean, killed, ...(logHasAll ? [replayed] : [])];
  const aimS = sizes.memories > 100_000 ? 10 : 5;
  const baseline = median(empty.startsMs);
  return {
    name: 'start',
    title: `Start-up with ${filled.memories} memories: process spawned to /readyz 200`,
    bars: all.map(({ label, latency }) => ({ label, latency: latency.summary() })),
    findings: all.slice(1).flatMap(({ label, startsMs, processorS }) => [
      { label: `${label}, slowest`, value: Math.max(...startsMs) / 1_000, unit: 's' as const, aim: { atMost: aimS } },
      { label: `${label}, processor time, median`, value: median(processorS), unit: 's' as const },
      { label: `${label} ÷ empty, medians`, value: median(startsMs) / baseline, unit: '×' as const },
    ]),
    noise: { ...noiseOf(empty.startsMs), baseline: empty.label, unit: 'ms' },
    notes: [
      '/readyz is polled every 20 ms, which is the resolution of the result. Files are in the page cache; a start after a reboot has to read them from the disk.',
      'After every start the node had all acknowledged memories.',
    ],
  };
}

/** Kills a node while clients store, restarts it, and asks it for a recall. The start ends with the answer. */
export async function restartAfterKill(
  world: BenchContext,
  first: ServerProcess,
  dataDirectory: string,
): Promise<Restart> {
  const { corpus } = world;
  const held = await countMemories(first.url, FILLED_SPACE);
  const bodies = Array.from({ length: 1_024 }, (_, index) => storeBody(corpus, index, FILLED_SPACE));
  let acknowledged = 0;
  const load = runHttpLoad({
    url: first.url,
    path: '/api/v1/memory',
    bodies,
    connections: 64,
    expectStatus: 201,
    forMs: LOAD_MS * 60,
    check: () => void (acknowledged += 1),
  });
  const cut = load.then(
    () => Promise.reject(new Error('the load ended before the kill')),
    () => undefined,
  );
  await pause(LOAD_MS);
  await first.kill('SIGKILL');
  await cut;
  const again = await world.startNode(dataDirectory);
  const recallMs = await firstRecall(again.url, corpus.cue(0).text);
  const restart = { node: again, startMs: again.startMs + recallMs, processorS: processorSeconds(again.pid) ?? NaN };
  const found = await countMemories(again.url, FILLED_SPACE);
  // One store per connection may have been durable without an answer.
  if (acknowledged === 0 || found < held + acknowledged || found > held + acknowledged + 64) {
    throw new Error(`${held} memories and ${acknowledged} acknowledged before the kill, ${found} after the start`);
  }
  return restart;
}

/** @returns its duration in milliseconds */
export async function firstRecall(url: string, text: string): Promise<number> {
  const began = performance.now();
  const { statusCode, body } = await request(`${url}/api/v1/recall`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ cue: { text }, spaces: [FILLED_SPACE], limit: 10 }),
  });
  const answer = await body.text();
  if (statusCode !== 200 || !answer.includes('"score"')) throw new Error(`the first recall was answered ${answer}`);
  return performance.now() - began;
}

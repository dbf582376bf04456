/** Figure 3: recalls from a large space over HTTP, compared with a full scan and with a request that does nothing. */
import { analyse } from '@engram/memory/core';
import { request } from 'undici';
import type { Figure } from '../figure.js';
import { FILLED_SPACE } from '../filled-node.js';
import { runHttpLoad, type HttpLoad, type LoadResult } from '../http-load.js';
import { LatencyHistogram } from '../histogram.js';
import { LinearScan } from '../linear-scan.js';
import { expectMemories, storeStreamed } from '../node-api.js';
import { noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';
import { storeBody } from '../corpus.js';

const LIMIT = 10;
const SEVERAL = 8;
const MANY = 64;
/** A cue of words that a large part of the memories contain. */
const COMMON_WORDS = 3;
/** Scans of 100 000 memories. A larger space is scanned less often, because each scan takes longer. */
const SCANS = 60;
/** Cues that are sent before the measurement, to check whether they find their memory. */
const CHECKED = 300;
/** A text that all memories of a space have, and words of it. All matches are equal, so the ids decide. */
const SHARED = {
  content: 'the quick brown fox remembers where it left the lazy dog '.repeat(5),
  cue: 'quick brown fox',
};

export async function measureRecall(world: BenchContext): Promise<Figure> {
  const { corpus, sizes } = world;
  const filled = await world.filled();
  const cues = Array.from({ length: sizes.cues }, (_, index) => corpus.cue(index));
  const bodies = cueBodies(world);
  const scans = Math.max(5, Math.min(SCANS, Math.round((SCANS * 100_000) / sizes.memories)));
  const scan = new LinearScan();
  for (let index = 0; index < sizes.memories; index += 1) scan.add(corpus.memory(index).content);

  const echo = await world.startEcho();
  const node = await world.startNode(filled.dataDirectory);
  await expectMemories(node.url, FILLED_SPACE, sizes.memories);
  const echoBodies = Array.from({ length: 512 }, (_, index) => storeBody(corpus, index, FILLED_SPACE));
  const askEcho = (): Promise<LoadResult> =>
    runHttpLoad({
      url: echo.url,
      path: '/echo',
      bodies: echoBodies,
      connections: 1,
      expectStatus: 201,
      requests: sizes.cues,
    });
  const ask = (connections: number): Promise<LoadResult> =>
    askRecalls(node.url, bodies, connections, { requests: sizes.cues });

  world.progress('recalls: warming up');
  const found = await countFound(world, node.url, bodies);
  await askEcho();
  scanAll(scan, cues.slice(0, 5));
  world.progress('recalls: measuring');
  const echoBefore = await askEcho();
  const scanBefore = scanAll(scan, cues.slice(0, scans));
  const single = await ask(1);
  const several = await ask(SEVERAL);
  const commonCue = { text: commonestWords(world, COMMON_WORDS) };
  const common = await askMany(world, node.url, commonCue.text);
  const scanAfter = scanAll(scan, cues.slice(0, scans));
  const echoAfter = await askEcho();
  await Promise.all([echo.stop(), node.kill('SIGTERM')]);
  const shared = await askSharedWords(world);

  const one = single.latency.summary();
  const eight = several.latency.summary();
  const idle = echoBefore.latency.summary();
  const scanned = scanBefore.summary();
  return {
    name: 'recall',
    title: `Recall from a space of ${sizes.memories} memories over HTTP, ${LIMIT} hits`,
    bars: [
      { label: 'fastify echo, one at a time (floor)', perSecond: [echoBefore.perSecond], latency: idle },
      { label: 'linear scan in process (baseline)', latency: scanned },
      { label: 'engram recall, one at a time', perSecond: [single.perSecond], latency: one },
      { label: `engram recall, ${SEVERAL} connections`, perSecond: [several.perSecond], latency: eight },
      {
        label: `the ${COMMON_WORDS} commonest words, ${MANY} connections`,
        perSecond: [common.perSecond],
        latency: common.latency.summary(),
      },
      {
        label: `words that all memories share, ${MANY} connections`,
        perSecond: [shared.perSecond],
        latency: shared.latency.summary(),
      },
    ],
    findings: [
      {
        label: 'p99 of one recall at a time',
        value: one.p99Ms,
        unit: 'ms',
        aim: { atMost: sizes.memories > 100_000 ? 30 : 20 },
      },
      { label: `p99 at ${SEVERAL} connections`, value: eight.p99Ms, unit: 'ms' },
      {
        label: `recalls of the ${COMMON_WORDS} commonest words (${commonCue.text}), ${MANY} connections`,
        value: common.perSecond,
        unit: '/s',
        aim: { atLeast: 1_500 },
      },
      {
        label: `recalls of words that all memories share, in equal texts, ${MANY} connections`,
        value: shared.perSecond,
        unit: '/s',
        aim: { atLeast: 1_500 },
      },
      { label: 'p50 ÷ p50 of the linear scan', value: one.p50Ms / scanned.p50Ms, unit: '×' },
      { label: 'p99 ÷ p99 of the linear scan', value: one.p99Ms / scanned.p99Ms, unit: '×' },
      { label: 'p50 ÷ p50 of the echo', value: one.p50Ms / idle.p50Ms, unit: '×' },
      { label: `cues that found the memory they ask for, of the first ${CHECKED}`, value: found * 100, unit: '%' },
    ],
    noise: { ...noiseOf([scanned.p50Ms, scanAfter.summary().p50Ms]), baseline: 'linear scan, p50', unit: 'ms' },
    notes: [
      `The echo's p50 was ${idle.p50Ms} ms before and ${echoAfter.latency.summary().p50Ms} ms after.`,
      'Every recall was answered 200 with at least one hit. Nothing caches answers.',
    ],
  };
}

/** The requests for the cues of the corpus. */
export function cueBodies({ corpus, sizes }: BenchContext): Buffer[] {
  return Array.from({ length: sizes.cues }, (_, index) => cueBody(corpus.cue(index).text));
}

function cueBody(text: string): Buffer {
  return Buffer.from(JSON.stringify({ cue: { text }, spaces: [FILLED_SPACE], limit: LIMIT }));
}

/** Sends these recalls in turn. @throws Error if one finds nothing */
function askRecalls(
  url: string,
  bodies: readonly Buffer[],
  connections: number,
  until: Pick<HttpLoad, 'forMs' | 'requests'>,
): Promise<LoadResult> {
  const path = '/api/v1/recall';
  return runHttpLoad({ url, path, bodies, connections, expectStatus: 200, check: expectHits, ...until });
}

function askMany({ sizes }: BenchContext, url: string, text: string, forMs = sizes.roundMs): Promise<LoadResult> {
  return askRecalls(url, [cueBody(text)], MANY, { forMs });
}

/** Fills another node with equal texts. */
async function askSharedWords(world: BenchContext): Promise<LoadResult> {
  const { memories, warmUpMs } = world.sizes;
  world.progress('recalls: words that all memories share');
  const node = await world.startNode(world.directory());
  const line = Buffer.from(`${JSON.stringify({ memory_space: FILLED_SPACE, content: SHARED.content })}\n`);
  await storeStreamed(node.url, new Array<Buffer>(memories).fill(line));
  await expectMemories(node.url, FILLED_SPACE, memories);
  await askMany(world, node.url, SHARED.cue, warmUpMs);
  const result = await askMany(world, node.url, SHARED.cue);
  await node.kill('SIGTERM');
  return result;
}

/** The words that most of the first memories contain, without those that recalls ignore. */
function commonestWords({ corpus }: BenchContext, count: number): string {
  const holders = new Map<string, number>();
  for (let index = 0; index < 1_000; index += 1)
    for (const term of new Set(analyse(corpus.memory(index).content).terms))
      holders.set(term, (holders.get(term) ?? 0) + 1);
  return [...holders]
    .sort(([, a], [, b]) => b - a)
    .slice(0, count)
    .map(([term]) => term)
    .join(' ');
}

export function expectHits(body: Buffer): void {
  if (!body.includes('"score"')) throw new Error(`a recall found nothing: ${body.toString().slice(0, 500)}`);
}

/** The share of the first cues that find their memory. A recall that finds far fewer than half is fast but wrong. */
async function countFound(world: BenchContext, url: string, bodies: readonly Buffer[]): Promise<number> {
  const checked = bodies.slice(0, CHECKED);
  let found = 0;
  for (const [index, body] of checked.entries()) {
    const answer = await request(`${url}/api/v1/recall`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    });
    const { memories } = (await answer.body.json()) as { memories: readonly { content: string }[] };
    const { content } = world.corpus.memory(world.corpus.cue(index).memory);
    if (memories.some((memory) => memory.content === content)) found += 1;
  }
  return found / checked.length;
}

function scanAll(scan: LinearScan, cues: readonly { text: string }[]): LatencyHistogram {
  const latency = new LatencyHistogram();
  for (const { text } of cues) {
    const began = performance.now();
    if (scan.search(text, LIMIT).length === 0) throw new Error(`the scan found nothing for: ${text}`);
    latency.record(performance.now() - began);
  }
  return latency;
}

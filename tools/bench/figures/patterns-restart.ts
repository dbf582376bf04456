/** The first answer with patterns after a restart of a server, compared with the first one for a space that has no record. */
import { cpSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { BenchContext } from '../bench-context.js';
import type { Figure } from '../figure.js';
import { FILLED_SPACE } from '../filled-node.js';
import { storeStreamed } from '../node-api.js';
import { median, noiseOf } from '../ratio.js';

const RESTARTS = 3;
/** The generated corpus has no topics of its own. */
const TOPICS = 100;
const MEMORIES_OF_TOPIC = 100;
/** Longer than a node takes to save a record. */
const SAVED_MS = 2_000;

export async function measurePatternsRestart(world: BenchContext): Promise<Figure> {
  const filled = await world.filled();
  const directory = world.directory();
  cpSync(filled.dataDirectory, directory, { recursive: true });
  let node = await world.startNode(directory);
  await storeStreamed(node.url, topics());
  world.progress('patterns, without a record');
  const without = await ask(node.url);
  await pause(SAVED_MS);
  const after: number[] = [];
  for (let restart = 1; restart <= RESTARTS; restart += 1) {
    world.progress(`patterns after a restart, ${restart} of ${RESTARTS}`);
    await storeStreamed(node.url, [lineOf(`restart${restart}`, 0)].values());
    await node.kill('SIGKILL');
    node = await world.startNode(directory);
    const { tookMs, labels, ageMs } = await ask(node.url);
    if (labels !== without.labels || !(ageMs > 0)) throw new Error(`the answer is not that of the record: ${labels}`);
    after.push(tookMs);
  }
  await node.kill('SIGKILL');
  return {
    name: 'patterns-restart',
    title: `The first patterns after kill -9, with ${filled.memories} memories and ${TOPICS * MEMORIES_OF_TOPIC} in topics`,
    bars: [],
    findings: [
      { label: 'without a record', value: without.tookMs / 1_000, unit: 's' },
      { label: 'after a restart', value: median(after), unit: 'ms' },
      { label: 'without ÷ after a restart', value: without.tookMs / median(after), unit: '×', aim: { atLeast: 20 } },
    ],
    noise: { ...noiseOf(after), baseline: 'after a restart', unit: 'ms' },
    notes: ['The time is that of the request, once the node is ready. The space has changed since its record.'],
  };
}

function* topics(): Generator<Buffer> {
  const letters = (topic: number): string => String.fromCharCode(97 + Math.floor(topic / 26), 97 + (topic % 26));
  for (let topic = 0; topic < TOPICS; topic += 1)
    for (let day = 0; day < MEMORIES_OF_TOPIC; day += 1)
      yield lineOf(`qua${letters(topic)}k zo${letters(topic)}k`, day);
}

function lineOf(content: string, day: number): Buffer {
  const when = new Date(Date.UTC(2025, 0, 1 + day)).toISOString();
  return Buffer.from(`${JSON.stringify({ content, when, memory_space: FILLED_SPACE })}\n`);
}

/** Asks again while the request runs into its time limit. */
async function ask(url: string): Promise<{ tookMs: number; labels: string; ageMs: number }> {
  const began = performance.now();
  for (;;) {
    const response = await fetch(`${url}/api/v1/consolidations?space=${FILLED_SPACE}`);
    const text = await response.text();
    if (response.status === 504) continue;
    if (!response.ok) throw new Error(`patterns were answered with ${response.status}: ${text}`);
    const { patterns, age_ms } = JSON.parse(text) as { patterns: { label: string }[]; age_ms: number };
    return { tookMs: performance.now() - began, labels: patterns.map(({ label }) => label).join(), ageMs: age_ms };
  }
}

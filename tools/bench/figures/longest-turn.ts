/** How long one request can delay all others: the longest event loop turn during the heaviest request of each kind. */
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { join } from 'node:path';
import { request } from 'undici';
import type { ServerProcess } from '../../e2e/harness/server-process.js';
import type { Figure } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import { median, noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';

const MiB = 1_048_576;
const ROUNDS = 5;

interface Heavy {
  readonly label: string;
  readonly path: string;
  readonly body: string | Buffer;
  readonly type?: 'application/x-ndjson';
  /** The accepted status codes. */
  readonly answers: readonly number[];
}

const json = (value: unknown): string => JSON.stringify(value);
/** No word occurs twice, neither within a memory nor in different ones. */
const words = (bytes: number, from: number): string => {
  let text = '';
  for (let at = from; text.length < bytes - 12; at += 1) text += `w${at.toString(36)} `;
  return text;
};

/** The largest request of each kind that the server accepts. */
function heaviest(turn: number): readonly Heavy[] {
  const from = turn * 1_000_000;
  return [
    {
      label: 'a memory of 1 MiB, no word twice',
      path: '/api/v1/memory',
      body: json({ memory_space: 'words', content: words(MiB, from) }),
      answers: [201],
    },
    {
      label: 'a memory of 1 MiB, one word',
      path: '/api/v1/memory',
      body: json({ memory_space: 'words', content: `${turn} ${'word '.repeat(MiB / 5 - 3)}` }),
      answers: [201],
    },
    {
      label: '10 000 memories in one array',
      path: '/api/v1/memory/batch',
      body: json(
        Array.from({ length: 10_000 }, (_, at) => ({
          memory_space: 'batch',
          content: `memory ${from + at} of a long array`,
        })),
      ),
      answers: [200, 201, 207],
    },
    {
      label: '28 memories of 1 MiB in one array',
      path: '/api/v1/memory/batch',
      body: json(
        Array.from({ length: 28 }, (_, at) => ({
          memory_space: 'large',
          content: `${turn} ${at} ${'x'.repeat(MiB - 20)}`,
        })),
      ),
      answers: [200, 201, 207],
    },
    {
      label: '32 MiB of opening brackets',
      path: '/api/v1/memory/batch',
      body: Buffer.alloc(32 * MiB, '['),
      answers: [400],
    },
    { label: '32 MiB of blanks', path: '/api/v1/memory/batch', body: Buffer.alloc(32 * MiB, ' '), answers: [400] },
    {
      label: '32 MiB of commas in an array',
      path: '/api/v1/memory/batch',
      body: Buffer.from(`[${'1,'.repeat(16 * MiB - 2)}1]`),
      answers: [400, 413],
    },
    {
      label: '4 MiB of one string that does not end',
      path: '/api/v1/memory',
      body: `"${'\\u0041'.repeat((4 * MiB - 8) / 6)}`,
      answers: [400],
    },
    {
      label: 'a line of 4 MiB of zeros',
      path: '/api/v1/memory/batch',
      type: 'application/x-ndjson',
      body: `[${'0,'.repeat(2 * MiB - 4)}0]\n`,
      answers: [200, 207, 400],
    },
    {
      label: 'a recall that finds 7 MiB',
      path: '/api/v1/recall',
      body: json({ spaces: ['found'], cue: { text: 'lighthouse' }, limit: 7 }),
      answers: [200],
    },
    {
      label: 'a recall of 64 KiB of words among memories of 1 MiB',
      path: '/api/v1/recall',
      body: json({ spaces: ['words'], cue: { text: words(65_000, 0) }, limit: 1 }),
      answers: [200],
    },
  ];
}

export async function measureLongestTurn(world: BenchContext): Promise<Figure> {
  const node = await world.startNode(world.directory(), {
    nodeArguments: ['--import', pathToFileURL(join(import.meta.dirname, '../turn-recorder.mjs')).href],
  });
  const ask = async ({ path, body, type, answers }: Omit<Heavy, 'label'>): Promise<void> => {
    const answer = await request(`${node.url}${path}`, {
      method: 'POST',
      headers: { 'content-type': type ?? 'application/json' },
      body,
    });
    const text = await answer.body.text();
    if (!answers.includes(answer.statusCode))
      throw new Error(`${path} answered ${answer.statusCode}: ${text.slice(0, 300)}`);
  };
  for (let at = 0; at < 15; at += 1)
    await ask({
      path: '/api/v1/memory',
      body: json({ memory_space: 'found', content: `lighthouse ${at} ${'\n"é" '.repeat(MiB / 6 - 10)}` }),
      answers: [201],
    });
  const longest = new Map<string, number[]>();
  const idle: number[] = [];
  for (let turn = 0; turn < ROUNDS; turn += 1) {
    world.progress(`longest turns, ${turn + 1} of ${ROUNDS}`);
    await longestTurn(node);
    await pause(500);
    idle.push(await longestTurn(node));
    for (const { label, ...heavy } of heaviest(turn)) {
      await longestTurn(node);
      await ask(heavy);
      longest.set(label, [...(longest.get(label) ?? []), await longestTurn(node)]);
    }
  }
  return {
    name: 'longest-turn',
    title: 'The longest turn of the event loop while the heaviest requests are answered',
    bars: [...longest].map(([label, turns]) => ({ label, latency: summaryOf(turns) })),
    findings: [...longest].map(([label, turns]) => ({
      label: `${label}, median of ${ROUNDS}`,
      value: median(turns),
      unit: 'ms' as const,
      aim: { atMost: 50 },
    })),
    noise: { ...noiseOf(idle), baseline: 'half a second without a request', unit: 'ms' },
    notes: [
      'Each request is sent alone to an otherwise idle node. Pauses of the garbage collector and of the machine count as well, so the median of the rounds is compared.',
    ],
  };
}

function summaryOf(turns: readonly number[]): ReturnType<LatencyHistogram['summary']> {
  const histogram = new LatencyHistogram();
  for (const ms of turns) histogram.record(ms);
  return histogram.summary();
}

/** The longest turn since the previous call, in milliseconds. */
export async function longestTurn({ pid, output }: ServerProcess): Promise<number> {
  const said = (): readonly string[] => output().match(/longest turn [\d.]+/g) ?? [];
  const before = said().length;
  process.kill(pid, 'SIGUSR2');
  while (said().length === before) await pause(5);
  return Number(said().at(-1)!.split(' ')[2]);
}

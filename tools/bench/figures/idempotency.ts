/** What idempotency keys cost once their table is full, so that each new key removes an old one. */
import { randomUUID } from 'node:crypto';
import { request } from 'undici';
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding } from '../figure.js';
import { expectAllStored } from '../http-load.js';
import { residentBytes, schedulerSeconds } from '../process-facts.js';
import { ratioOf, untilIdle } from '../rounds.js';

const AIM = { atMost: 1.3 };
/** With the usual sizes, a node has then had more than the million keys that it keeps. */
const FILLS = 11;
const TEXTS = 10_000;

interface Stores {
  readonly label: string;
  readonly perRequest: number;
  readonly callers: number;
  /** The memories of a round, relative to those of the corpus. */
  readonly share: number;
  readonly words?: number;
}

const shortest: Stores = { label: 'batches of three words each', perRequest: 2_000, callers: 1, share: 1, words: 3 };
const kinds: readonly Stores[] = [
  shortest,
  { label: 'batches of usual memories', perRequest: 2_000, callers: 1, share: 0.4 },
  { label: 'single stores', perRequest: 1, callers: 16, share: 0.04 },
];

interface Side {
  readonly url: string;
  readonly pid: number;
  readonly isKeyed: boolean;
}

export async function measureIdempotency(world: BenchContext): Promise<Figure> {
  const nodes = [await world.startNode(world.directory()), await world.startNode(world.directory())];
  const sides = nodes.map(({ url, pid }, at): Side => ({ url, pid, isKeyed: at === 0 }));
  world.progress(`storing ${FILLS * world.sizes.memories} memories on each node`);
  await Promise.all(sides.map((side) => cpuMicros(world, [side], { ...shortest, share: FILLS })));
  const [keyedMb, plainMb] = sides.map(({ pid }) => [(residentBytes(pid).anonymous ?? NaN) / 1e6]);
  const findings: Finding[] = [ratioOf('anonymous RAM, keyed ÷ plain', keyedMb!, plainMb!, 'MB', AIM)];
  for (const kind of kinds) {
    world.progress(kind.label);
    const rounds: number[][] = [];
    while (rounds.length < world.sizes.rounds) rounds.push(await cpuMicros(world, sides, kind));
    const [keyed, plain] = sides.map((_, at) => rounds.map((round) => round[at]!));
    findings.push(ratioOf(`${kind.label}, CPU keyed ÷ plain`, keyed!, plain!, 'µs', AIM));
  }
  await Promise.all(nodes.map((node) => node.kill('SIGKILL')));
  return {
    name: 'idempotency',
    title: `Stores with idempotency keys, after ${FILLS * world.sizes.memories} of them on one node`,
    bars: [],
    findings,
    notes: ['CPU time is per memory, and includes the commits that follow a round.'],
  };
}

/** Each request goes to one side after the other, so that both meet the same speed of the machine. */
async function cpuMicros({ corpus, sizes }: BenchContext, sides: readonly Side[], stores: Stores): Promise<number[]> {
  const texts = Array.from({ length: TEXTS }, (_, at) => corpus.memory(at).content.split(' ', stores.words).join(' '));
  const seconds = (): number[] => sides.map(({ pid }) => schedulerSeconds(pid).running);
  const before = seconds();
  let sent = 0;
  const call = async (): Promise<void> => {
    while (sent < stores.share * sizes.memories) {
      const drafts = Array.from({ length: stores.perRequest }, () => ({ content: texts[sent++ % texts.length] }));
      for (const side of sides) await store(side, drafts);
    }
  };
  await Promise.all(Array.from({ length: stores.callers }, call));
  await untilIdle({ cpuSeconds: () => seconds().reduce((sum, each) => sum + each) });
  return seconds().map((after, at) => ((after - before[at]!) * 1e6) / sent);
}

async function store({ url, isKeyed }: Side, drafts: readonly object[]): Promise<void> {
  const [path, json] = drafts.length === 1 ? ['memory', drafts[0]] : ['memory/batch', drafts];
  const { statusCode, body } = await request(`${url}/api/v1/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...(isKeyed && { 'idempotency-key': randomUUID() }) },
    body: JSON.stringify(json),
  });
  if (statusCode > 201) throw new Error(`${path} answered ${statusCode}: ${await body.text()}`);
  expectAllStored(Buffer.from(await body.arrayBuffer()));
}

/** The RAM that `engram capacity` plans for one node, beside what that node takes. */
import { execFileSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { engramCommand, type ServerProcess } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding } from '../figure.js';
import { residentBytes } from '../process-facts.js';
import { embeddingOf, post, storeBatch } from '../ram-load.js';
import { noiseOf } from '../ratio.js';

interface Shape {
  readonly memories: number;
  readonly spaces: number;
  readonly dimensions: number;
}

const shapes: readonly Shape[] = [
  { memories: 200_000, spaces: 20_000, dimensions: 0 },
  { memories: 50_000, spaces: 1, dimensions: 768 },
  { memories: 100_000, spaces: 2_000, dimensions: 0 },
  { memories: 40_000, spaces: 4_000, dimensions: 384 },
];
const BATCH = 500;

export async function measureRamPlan(world: BenchContext): Promise<Figure> {
  const findings: Finding[] = [];
  const empty: number[] = [];
  for (const shape of shapes) {
    const name = `${shape.memories} memories, ${shape.spaces} spaces, ${shape.dimensions} dimensions`;
    const node = await world.startNode(world.directory());
    empty.push(ramOf(node));
    const size = await load(world, node, shape);
    await pause(2_000);
    const [measured, planned] = [ramOf(node), plannedFor(shape, size)];
    await node.kill('SIGKILL');
    world.progress(`ram-plan, ${name}, ${size} bytes each: ${measured} bytes`);
    findings.push(
      { label: `${name}: RAM without mapped files`, value: measured, unit: 'bytes' },
      { label: 'error of the plan', value: 100 * Math.abs(planned / measured - 1), unit: '%', aim: { atMost: 25 } },
    );
  }
  return {
    name: 'ram-plan',
    title: 'The RAM of a node after an import and recalls, and what `engram capacity` plans without headroom',
    bars: [],
    findings,
    noise: { ...noiseOf(empty), baseline: 'RAM of an empty node', unit: 'bytes' },
    notes: [],
  };
}

/** @returns the mean size of a memory as JSON, without its embedding */
async function load({ corpus, sizes }: BenchContext, node: ServerProcess, shape: Shape): Promise<number> {
  const { memories, spaces, dimensions } = shape;
  let bytes = 0;
  for (let first = 0; first < memories; first += BATCH) {
    const batch = Array.from({ length: BATCH }, (_, at) => {
      const index = first + at;
      const space = `space-${Math.floor((index * spaces) / memories)}`;
      const memory = { id: `m${index}`, memory_space: space, ...corpus.memory(index % sizes.memories) };
      bytes += JSON.stringify(memory).length;
      return dimensions === 0 ? memory : { ...memory, embedding: embeddingOf(index, dimensions) };
    });
    if ((await storeBatch(node, batch)) < BATCH) throw new Error('this machine has too little RAM');
  }
  for (let cue = 0; cue < 3; cue++)
    await (await post(node, '/api/v1/recall?spaces=*', { cue: { text: corpus.cue(cue).text } })).arrayBuffer();
  return Math.round(bytes / memories);
}

function ramOf({ pid }: ServerProcess): number {
  const { total, anonymous = total } = residentBytes(pid);
  return anonymous;
}

function plannedFor(shape: Shape, size: number): number {
  const flags = Object.entries({ ...shape, size: `${size}B`, copies: 1, headroom: 0 }).map(
    ([flag, value]) => `--${flag}=${value}`,
  );
  const output = execFileSync(process.execPath, [...engramCommand('build'), 'capacity', '--json', ...flags]);
  return (JSON.parse(output.toString()) as { node: { ram_bytes: number } }).node.ram_bytes;
}

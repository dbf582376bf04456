import { spawnSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expectMemories, storeStreamed } from './node-api.js';
import { diskBytes, residentBytes, type ResidentBytes } from './process-facts.js';
import type { BenchContext } from './bench-context.js';
import { serverBuild } from './build-check.js';
import { storeBody } from './corpus.js';

export const FILLED_SPACE = 'bench';

export interface FilledNode {
  readonly dataDirectory: string;
  readonly memories: number;
  /** Of the JSON objects that were sent, without line ends. */
  readonly jsonBytes: number;
  /** Of a node that was just started with an empty directory. */
  readonly residentEmpty: ResidentBytes;
  /** Right after the load, with what garbage it left. */
  readonly residentLoaded: ResidentBytes;
  /** After an orderly stop, so with everything in the store. */
  readonly storeDiskBytes: number;
  readonly logDiskBytes: number;
}

/** Stores the whole corpus through the API and stops the node in order. A cache serves only the build that filled it. */
export function fillNode(
  world: BenchContext,
  name = 'text',
  bodyOf = (index: number): Buffer => storeBody(world.corpus, index, FILLED_SPACE),
): Promise<FilledNode> {
  return world.kept(`Engram-${name}`, [serverBuild(), bodyOf(0).toString()], (empty) => fill(world, empty, bodyOf));
}

/** A data directory that may be changed. */
export async function copyOfFilled(world: BenchContext): Promise<string> {
  const copy = world.directory();
  cpSync((await world.filled()).dataDirectory, copy, { recursive: true });
  // Otherwise the first sync of the node would wait for the whole copy.
  spawnSync('sync', ['-f', copy]);
  return copy;
}

/** A request has a time limit. */
export const MEMORIES_PER_STREAM = 20_000;

/** Stores memories in streams. @returns the bytes of their JSON */
export async function storeAll(url: string, count: number, bodyOf: (index: number) => Buffer): Promise<number> {
  let jsonBytes = 0;
  const lines = function* (from: number): Generator<Buffer> {
    for (let index = from; index < Math.min(count, from + MEMORIES_PER_STREAM); index += 1) {
      const body = bodyOf(index);
      jsonBytes += body.length;
      yield Buffer.concat([body, Buffer.from('\n')]);
    }
  };
  let stored = 0;
  for (let from = 0; from < count; from += MEMORIES_PER_STREAM) stored += await storeStreamed(url, lines(from));
  if (stored !== count) throw new Error(`${stored} of ${count} memories were answered as stored`);
  return jsonBytes;
}

async function fill(
  world: BenchContext,
  dataDirectory: string,
  bodyOf: (index: number) => Buffer,
): Promise<FilledNode> {
  const { sizes } = world;
  world.progress(`storing ${sizes.memories} memories`);
  const server = await world.startNode(dataDirectory);
  await pause(1_000);
  const residentEmpty = residentBytes(server.pid);
  const jsonBytes = await storeAll(server.url, sizes.memories, bodyOf);
  await expectMemories(server.url, FILLED_SPACE, sizes.memories);
  // Commits to the store are behind by a fraction of a second.
  await pause(1_000);
  const residentLoaded = residentBytes(server.pid);
  const code = await server.kill('SIGTERM');
  if (code !== 0) throw new Error(`the node did not stop in order (exit code ${code}):\n${server.output()}`);
  return {
    dataDirectory,
    memories: sizes.memories,
    jsonBytes,
    residentEmpty,
    residentLoaded,
    storeDiskBytes: diskBytes(`${dataDirectory}/store`),
    logDiskBytes: diskBytes(`${dataDirectory}/wal`),
  };
}

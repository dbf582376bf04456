/** Shared by all figures: sizes, the corpus, temporary directories, and a node that is filled once for several. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startServerProcess, type ServerOptions, type ServerProcess } from '../e2e/harness/server-process.js';
import type { Corpus } from './corpus.js';
import { fillNode, type FilledNode } from './filled-node.js';
import { keptData } from './kept-data.js';

export interface Sizes {
  /** Number of memories in the space that is used to measure recall, start-up and size. */
  readonly memories: number;
  readonly rounds: number;
  readonly roundMs: number;
  readonly warmUpMs: number;
  readonly cues: number;
  readonly starts: number;
}

export const fullSizes: Sizes = {
  memories: 100_000,
  rounds: 5,
  roundMs: 5_000,
  warmUpMs: 4_000,
  cues: 3_000,
  starts: 5,
};
/** All memories, but few and short rounds: for comparing a change while working on it. */
export const shortSizes: Sizes = { ...fullSizes, rounds: 3, roundMs: 2_000, warmUpMs: 1_500, starts: 2 };
export const quickSizes: Sizes = {
  memories: 10_000,
  rounds: 2,
  roundMs: 1_500,
  warmUpMs: 1_500,
  cues: 500,
  starts: 2,
};

/** Other sizes for a space of `memories`. A large one is started fewer times. */
export function withMemories(sizes: Sizes, memories: string | undefined): Sizes {
  return memories === undefined
    ? sizes
    : { ...sizes, memories: Number(memories), starts: Number(memories) > sizes.memories ? 2 : sizes.starts };
}

export class BenchContext {
  readonly sizes: Sizes;
  readonly corpus: Corpus;
  readonly progress: (text: string) => void;
  readonly #scratch = mkdtempSync(join(tmpdir(), 'engram-bench-'));
  readonly #running = new Set<() => Promise<unknown>>();
  readonly #cache: string;
  #directories = 0;
  #filled: Promise<FilledNode> | undefined;

  /** @param cache a directory that keeps filled systems for later runs */
  constructor(sizes: Sizes, corpus: Corpus, progress: (text: string) => void, cache?: string) {
    // An interrupted run does not get to `close`.
    process.once('exit', () => this.#removeData());
    this.sizes = sizes;
    this.corpus = corpus;
    this.progress = progress;
    this.#cache = cache ?? this.#scratch;
    // In a run as root, PostgreSQL is another user, who must reach its directory.
    if (process.getuid?.() === 0) chmodSync(this.#scratch, 0o711);
  }

  directory(): string {
    const path = join(this.#scratch, `${(this.#directories += 1)}`);
    mkdirSync(path);
    return path;
  }

  /** Starts the build, as users run it, with the default configuration except for what `options` change. */
  async startNode(
    dataDirectory: string,
    { environment, ...options }: Omit<ServerOptions, 'dataDirectory'> = {},
  ): Promise<ServerProcess> {
    const server = await startServerProcess({
      from: 'build',
      ...options,
      dataDirectory,
      // A busy machine takes minutes to start a node with a million memories.
      startLimitMs: 600_000,
      environment: { NODE_ENV: 'production', NODE_OPTIONS: '', ENGRAM_LOG_LEVEL: 'warn', ...environment },
    });
    return this.#keep(server, () => server.kill('SIGKILL'));
  }

  /**
   * A data directory with `sizes.memories` memories in the space `bench`, after a graceful stop. Change only copies.
   */
  filled(): Promise<FilledNode> {
    this.#filled ??= fillNode(this);
    return this.#filled;
  }

  /** See `keptData`. There is one directory for each name and number of memories. */
  kept<Facts>(name: string, inputs: unknown, fill: (empty: string) => Promise<Facts>): Promise<Facts> {
    return keptData(join(this.#cache, `${name}-${this.sizes.memories}`), inputs, fill);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#running].map((stop) => stop()));
    this.#removeData();
  }

  /** Tries again for a second, because a process that was just killed may still be creating a file. */
  #removeData(): void {
    rmSync(this.#scratch, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
  }

  #keep<Process>(process: Process, stop: () => Promise<unknown>): Process {
    this.#running.add(stop);
    return process;
  }
}

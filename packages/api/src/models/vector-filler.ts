/**
 * Gives vectors to the memories that were stored without the model, so that they are found by their meaning too (docs/design/recall.md).
 * A file keeps them between starts. It can be deleted: they are then computed again.
 */
import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { deserialize, serialize } from 'node:v8';
import type { Embedder } from '@engram/embedder';
import { every, type EngramError, type Log } from '@engram/kernel';
import { backgroundClock, nextTurn, removePath, replaceFile } from '@engram/kernel/node';
import type { LateVectors, Memory } from '@engram/memory';
import type { LateModel } from './late-model.js';

export interface VectorFillerOptions {
  readonly vectors: LateVectors;
  /** The name of the model. Vectors of another one are not taken from the file. */
  readonly model: string;
  readonly embedder: Pick<Embedder, 'dimension' | 'embed'>;
  readonly file: string;
  /** How many memories get a vector in this way. @default 20000, which takes a file of 30 MB and twice that of RAM */
  readonly memoriesMax?: number;
}

/** More than the embedder takes for an urgent call, so that clients go first. */
const textsAtOnce = 8;
/** What is lost at most if the process is killed. */
const savedEvery = 512;
const readsPerTurn = 256;
const checksumBytes = 32;
const fillEveryMs = 10_000;

/** Fills once the model is ready, until the returned function is called. Resolves when the vectors of the file are back. */
export async function keepFilling(
  embedder: LateModel<Embedder>,
  options: Omit<VectorFillerOptions, 'embedder'>,
  log: Pick<Log, 'warn'>,
): Promise<() => Promise<void>> {
  let filler: VectorFiller | undefined;
  let running: Promise<void> | undefined;
  let told: string | undefined;
  const restore = async (): Promise<void> => {
    if (filler !== undefined || embedder.state !== 'ready') return;
    filler = new VectorFiller({ ...options, embedder: embedder.get() });
    await filler.restore();
  };
  const tell = ({ code, message }: EngramError): void => {
    if (code !== 'shutting_down' && message !== told)
      log.warn({ reason: message }, 'missing vectors were not filled in');
    told = message;
  };
  const fill = (): void => {
    running ??= restore()
      .then(() => filler?.fill())
      .catch(tell)
      .finally(() => (running = undefined));
  };

  await restore().catch(tell);
  fill();
  const stopTimer = every(backgroundClock, fillEveryMs, fill);
  return async () => {
    stopTimer();
    filler?.stop();
    await running;
    await filler?.fill().catch(tell);
  };
}

export class VectorFiller {
  readonly #options: VectorFillerOptions;
  /** The memories that have got a vector here, with the key of their text. */
  readonly #given = new Set<Pick<Memory, 'space' | 'id'> & { readonly key: string }>();
  /** By the key of a text. */
  #known = new Map<string, Float32Array>();
  #unsaved = 0;
  #isStopped = false;

  constructor(options: VectorFillerOptions) {
    this.#options = options;
  }

  /** Gives the vectors that the file has. This needs no model, and takes a moment. */
  async restore(): Promise<void> {
    const bytes = await readFile(this.#options.file).catch(() => undefined);
    if (bytes === undefined) return;
    const body = bytes.subarray(checksumBytes);
    try {
      if (!sha256(body).equals(bytes.subarray(0, checksumBytes))) throw new Error('damaged');
      this.#known = deserialize(body) as Map<string, Float32Array>;
    } catch {
      // Also a file that a newer Node.js has written.
      return removePath(this.#options.file, { force: true });
    }
    let reads = 0;
    for (const memory of this.#wanting()) {
      const key = this.#keyOf(memory);
      if (this.#known.has(key)) this.#give(memory, key);
      if (++reads % readsPerTurn === 0) await nextTurn();
    }
  }

  /** Computes the vectors that are missing, and removes those of forgotten memories from the file. One call at a time. */
  async fill(): Promise<void> {
    try {
      let batch: Memory[] = [];
      for (const memory of this.#wanting()) {
        if (batch.push(memory) < textsAtOnce) continue;
        await this.#compute(batch);
        batch = [];
        if (this.#unsaved >= savedEvery) await this.#save();
        if (this.#isStopped) return;
      }
      if (batch.length > 0) await this.#compute(batch);
    } finally {
      await this.#save();
    }
  }

  /** A call of `fill` ends after its present texts. A further one only updates the file. */
  stop(): void {
    this.#isStopped = true;
  }

  #wanting(): Iterable<Memory> {
    const { vectors, embedder, memoriesMax = 20_000 } = this.#options;
    return this.#isStopped ? [] : vectors.wanting(embedder.dimension, memoriesMax - this.#given.size);
  }

  async #compute(memories: readonly Memory[]): Promise<void> {
    const vectors = await this.#options.embedder.embed(memories.map(({ content }) => content));
    for (const [at, memory] of memories.entries()) {
      const key = this.#keyOf(memory);
      this.#known.set(key, vectors[at]!);
      this.#unsaved++;
      this.#give(memory, key);
    }
  }

  #give(memory: Memory, key: string): void {
    const { space, id } = memory;
    if (this.#options.vectors.add(memory, this.#known.get(key)!)) this.#given.add({ space, id, key });
  }

  async #save(): Promise<void> {
    const { vectors, file } = this.#options;
    const used = new Set<string>();
    for (const given of this.#given) {
      if (vectors.has(given.space, given.id)) used.add(given.key);
      else this.#given.delete(given);
    }
    // A vector tells much about its text, so it goes with its memory.
    for (const key of this.#known.keys()) if (!used.has(key) && this.#known.delete(key)) this.#unsaved++;
    if (this.#unsaved === 0) return;
    const body = serialize(this.#known);
    await writeFile(`${file}.new`, [sha256(body), body], { mode: 0o600 });
    await replaceFile(`${file}.new`, file);
    this.#unsaved = 0;
  }

  #keyOf({ content }: Memory): string {
    const { model, embedder } = this.#options;
    return sha256(`${model}\n${embedder.dimension}\n${content}`).toString('base64');
  }
}

function sha256(data: string | Buffer): Buffer {
  return createHash('sha256').update(data).digest();
}

import { join } from 'node:path';
import type * as Embedders from '@engram/embedder';
import type { Embedder, EmbedderOptions, Reranker } from '@engram/embedder';
import { EngramError, every } from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/node';
import type { FastifyBaseLogger } from 'fastify';

/** What the server needs of an embedder. */
export type Model = Pick<Embedder, 'embed' | 'close'>;

type Log = Pick<FastifyBaseLogger, 'info' | 'warn'>;

/** The first try to open a model has not ended yet, so nothing has failed. */
export class StillLoading extends EngramError {}

const retryMs = 60_000;

/**
 * Loads the model that the configuration names. A known one is fetched at the first start. If that fails, the node goes on by words, and
 * tries it again every minute.
 *
 * @throws EngramError `invalid_config` if the package or the files of a named folder are missing
 */
export async function openModel(model: string, dataDirectory: string, log: Log): Promise<Model> {
  const { openEmbedder, isKnownModel } = await packageFor('memory.embedder');
  const open = (): Promise<Embedder> => openEmbedder(optionsOf(model, dataDirectory));
  try {
    return await open();
  } catch (error) {
    if (!isKnownModel(model)) throw error;
    log.warn({ err: error }, 'memories are stored and found by words only, until the model can be fetched');
    const late = new Late(open, error as Error, () => log.info({ model }, 'the model is ready'));
    return { embed: async (...given) => late.model.embed(...given), close: () => late.close() };
  }
}

/**
 * Loads the reranker that the configuration names. The node does not wait for a known one, because nothing is lost without it.
 *
 * @throws EngramError `invalid_config` if the package is missing, `unavailable` if the files of a named folder are
 */
export async function openRerankingModel(model: string, dataDirectory: string, log: Log): Promise<Reranker> {
  const { openReranker, isKnownReranker } = await packageFor('memory.reranker');
  const open = (): Promise<Reranker> => openReranker(optionsOf(model, dataDirectory));
  if (!isKnownReranker(model)) return open();
  const why = new StillLoading('unavailable', 'the reranker is still being fetched or loaded');
  const late = new Late(open, why, () => log.info({ model }, 'the reranker is ready'));
  late.tryNow();
  return { relevance: async (...given) => late.model.relevance(...given), close: () => late.close() };
}

function packageFor(key: string): Promise<typeof Embedders> {
  return import('@engram/embedder').catch((cause: unknown) => {
    throw new EngramError('invalid_config', `${key} needs a package that is not installed: @engram/embedder`, {
      hint: 'Run npm install @engram/embedder where the server is installed, or leave the key out.',
      cause,
    });
  });
}

function optionsOf(model: string, dataDirectory: string): EmbedderOptions {
  const hub = process.env['HF_ENDPOINT'];
  return { model, cacheDirectory: join(dataDirectory, 'models'), ...(hub !== undefined && { hub }) };
}

/** A model that is opened again and again, until that succeeds. */
class Late<Opened extends { close(): Promise<void> }> {
  readonly #open: () => Promise<Opened>;
  readonly #onReady: () => void;
  readonly #stop: () => void;
  #why: Error;
  #model: Opened | undefined;
  #isOpening = false;
  #isClosed = false;

  constructor(open: () => Promise<Opened>, why: Error, onReady: () => void) {
    this.#open = open;
    this.#why = why;
    this.#onReady = onReady;
    this.#stop = every(backgroundClock, retryMs, () => this.tryNow());
  }

  /** Throws why there is none yet. */
  get model(): Opened {
    if (this.#model === undefined) throw this.#why;
    return this.#model;
  }

  tryNow(): void {
    if (this.#isOpening) return;
    this.#isOpening = true;
    this.#open().then(
      (model) => {
        this.#stop();
        if (this.#isClosed) return void model.close();
        this.#model = model;
        this.#onReady();
      },
      (error: Error) => {
        this.#why = error;
        this.#isOpening = false;
      },
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stop();
    await this.#model?.close();
  }
}

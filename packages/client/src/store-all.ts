import { EngramError } from './engram-error.js';
import { indeterminate, mayHaveArrived } from './failures.js';
import type { Draft, Progress } from './memories.js';
import { pause, type Call } from './requests.js';
import { errorIn, type WireError } from './wire.js';

export type Retries = Required<Pick<Call, 'unsureSince' | 'onFailure'>>;

export interface StoreAllOptions {
  /** The JSON of a draft, with an id. */
  readonly complete: (draft: Draft) => string;
  /** Stores several, and returns a result for each. */
  readonly send: (drafts: readonly string[], retries: Retries) => Promise<unknown>;
  readonly onProgress?: ((progress: Progress) => void) | undefined;
}

interface WireResult {
  readonly error?: WireError;
}

const draftsOfRequestMax = 256;
/** In characters. The texts of many long memories would be more than a server reads at once. */
const charactersOfRequestMax = 1_000_000;
const listedMax = 100;
/** With the pauses between them, enough for a failover. */
const triesMax = 8;
const pauseMs = 200;

/** Stores drafts, several hundred in a request. */
export async function storeAll(
  drafts: Iterable<Draft> | AsyncIterable<Draft>,
  { complete, send, onProgress }: StoreAllOptions,
): Promise<Progress> {
  let progress: Progress = { stored: 0, refused: 0, refusals: [] };
  let group: string[] = [];
  let characters = 0;
  const flush = async (): Promise<void> => {
    if (group.length === 0) return;
    const first = progress.stored + progress.refused;
    const refused = await storeGroup(group, send);
    const refusals = [...refused].map(([at, error]) => ({ index: first + at, error }));
    progress = {
      stored: progress.stored + group.length - refusals.length,
      refused: progress.refused + refusals.length,
      refusals: [...progress.refusals, ...refusals].slice(0, listedMax),
    };
    group = [];
    characters = 0;
    onProgress?.(progress);
  };
  for await (const draft of drafts) {
    try {
      group.push(complete(draft));
    } catch (error) {
      const { stored, refused } = progress;
      if (error instanceof EngramError)
        Object.assign(error.details, { index: stored + refused + group.length, stored });
      throw error;
    }
    characters += group.at(-1)!.length;
    if (group.length === draftsOfRequestMax || characters >= charactersOfRequestMax) await flush();
  }
  await flush();
  return progress;
}

/**
 * Stores some drafts. Those whose primary could not take them are sent again a few times. Returns the errors of the others,
 * by the position of the draft.
 */
async function storeGroup(
  drafts: readonly string[],
  send: StoreAllOptions['send'],
): Promise<ReadonlyMap<number, EngramError>> {
  const refused = new Map<number, EngramError>();
  let left = drafts.map((draft, at) => ({ draft, at }));
  const beganAt = performance.now();
  let isUnsure = false;
  const retries: Retries = {
    unsureSince: () => (isUnsure ? beganAt : undefined),
    onFailure: (error) => void (isUnsure ||= mayHaveArrived(error)),
  };
  for (let tries = 1; ; tries++) {
    const results = (await send(
      left.map(({ draft }) => draft),
      retries,
    )) as readonly WireResult[];
    left = left.filter(({ at }, i) => {
      const wire = results[i]?.error;
      refused.delete(at);
      if (wire === undefined) return false;
      const error = errorIn(wire);
      refused.set(at, isUnsure && error.retryable ? indeterminate(error) : error);
      retries.onFailure(error);
      return error.retryable;
    });
    if (left.length === 0 || tries === triesMax) return refused;
    await pause(pauseMs * tries);
  }
}

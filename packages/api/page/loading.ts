/** The one way in which the page reads: it asks again by itself, and knows what is pending, has failed or is outdated. */
import type { EngramError } from '@engram/client';
import { signal } from '@preact/signals';
import { notifyManager, QueryClient, useQuery } from '@tanstack/preact-query';
import { useEffect } from 'preact/hooks';
import { errorOf } from './errors.js';
import { ask } from './node.js';

/** Pending while it has neither an answer nor an error. */
export interface Loaded<Answer> {
  /** Always one to the present question. */
  readonly answer: Answer | undefined;
  /** Why there is no newer answer. Absent while the node is silent, which the page says once for all its parts. */
  readonly error: EngramError | undefined;
  readonly isOutdated: boolean;
}

/** Its first part names what is read, and the others what that depends on. */
type Question = readonly [subject: string, ...unknown[]];

const retryMs = 2_000;
const pulseEveryMs = 1_500;
const pulseWaitMs = 3_000;
/** Asking again would only get the same refusal. */
const lasting = new Set(['unauthenticated', 'forbidden', 'invalid_argument']);

export const needsKey = signal(false);
/** Whether the node has stopped or hangs. */
export const isSilent = signal(false);

// So the page shows an answer by the time at which `reload` resolves.
notifyManager.setScheduler(queueMicrotask);

export const answers = new QueryClient({
  // A node on this machine responds without a network. An answer that nothing shows may have forgotten text, and is dropped.
  defaultOptions: { queries: { networkMode: 'always', gcTime: 0 } },
});

/** Reads when the component appears or its question changes, and again every `everyMs` while the page is visible. */
export function useLoaded<Answer>(
  question: Question,
  read: (signal: AbortSignal) => Promise<Answer>,
  everyMs: number | ((answer: Answer | undefined) => number) = Infinity,
): Loaded<Answer> {
  const { data: outcome } = useQuery({
    queryKey: question,
    queryFn: ({ signal }) => attempt(question, () => read(signal)),
    refetchInterval: ({ state: { data } }) => {
      if (data?.error) return !lasting.has(data.error.code) && retryMs;
      return typeof everyMs === 'number' ? everyMs : everyMs(data?.answer);
    },
  });
  const { answer, error } = outcome ?? {};
  return { answer, error: isSilent.value ? undefined : error, isOutdated: isSilent.value || error !== undefined };
}

interface Outcome<Answer> {
  readonly answer?: Answer | undefined;
  readonly error?: EngramError;
}

/** A failure is an outcome too, so that it stands beside the last answer until the next attempt has ended. */
async function attempt<Answer>(question: Question, read: () => Promise<Answer>): Promise<Outcome<Answer>> {
  try {
    return { answer: await read() };
  } catch (thrown) {
    const error = errorOf(thrown);
    if (error.code === 'unauthenticated') needsKey.value = true;
    return { answer: answers.getQueryData<Outcome<Answer>>(question)?.answer, error };
  }
}

/** Reads a subject again. Resolves when the new answers are there. */
export function reload(subject: string): Promise<void> {
  return answers.invalidateQueries({ queryKey: [subject] });
}

/** Reads a subject again whenever `sign` changes. A read that is under way may have missed the change, but is left to finish. */
export function useReloadAfter(sign: unknown, subject: string): void {
  const filter = { queryKey: [subject] };
  const read = (): Promise<void> => answers.invalidateQueries(filter, { cancelRefetch: false });
  useEffect(() => {
    if (sign === undefined) return;
    void (answers.isFetching(filter) > 0 ? read().then(read) : read());
  }, [sign]);
}

/** Keeps `isSilent` current. A search may take long, but a node that runs responds to this at once. */
export function usePulse(): void {
  useLoaded(['pulse'], feelPulse, pulseEveryMs);
}

async function feelPulse(): Promise<void> {
  const wasSilent = isSilent.value;
  try {
    await ask('/livez', { signal: AbortSignal.timeout(pulseWaitMs) });
  } catch (error) {
    isSilent.value = errorOf(error).code === 'unavailable';
    throw error;
  }
  isSilent.value = false;
  if (wasSilent) void answers.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] !== 'pulse' });
}

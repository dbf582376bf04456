/** What waits for each signal. They share one listener, because Node.js warns of more than ten. */
const followers = new WeakMap<AbortSignal, Set<AbortController>>();

function abortFollowers(this: AbortSignal): void {
  for (const follower of followers.get(this) ?? []) follower.abort(this.reason);
}

/**
 * Runs `work` with a signal that aborts when one of `signals` does. `AbortSignal.any` would leave something of each call in a
 * long-lived signal.
 *
 * @internal
 */
export async function withAnySignal<Result>(
  signals: readonly (AbortSignal | undefined)[],
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const any = new AbortController();
  const given = signals.filter((signal) => signal !== undefined);
  for (const signal of given) {
    if (signal.aborted) any.abort(signal.reason);
    followers.set(signal, (followers.get(signal) ?? new Set<AbortController>()).add(any));
    signal.addEventListener('abort', abortFollowers);
  }
  try {
    return await work(any.signal);
  } finally {
    for (const signal of given) {
      const left = followers.get(signal)!;
      left.delete(any);
      if (left.size === 0) signal.removeEventListener('abort', abortFollowers);
    }
  }
}

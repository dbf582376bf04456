interface Listeners {
  readonly all: Set<() => void>;
  readonly tell: () => void;
}

const listenersOf = new WeakMap<AbortSignal, Listeners>();

/**
 * Calls `listener` when the signal aborts, or at once if it has. Returns what ends that.
 *
 * All calls share one listener of the signal, because Node.js warns of more than ten. `AbortSignal.any` would avoid that too,
 * but leaves something of each call in a long-lived signal.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  if (signal === undefined || signal.aborted) return () => undefined;
  const { all, tell } = listenersOf.get(signal) ?? listenTo(signal);
  all.add(listener);
  return () => {
    if (!all.delete(listener) || all.size > 0) return;
    signal.removeEventListener('abort', tell);
    listenersOf.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Listeners {
  const all = new Set<() => void>();
  const listeners = { all, tell: () => all.forEach((listener) => listener()) };
  signal.addEventListener('abort', listeners.tell);
  listenersOf.set(signal, listeners);
  return listeners;
}

interface Watched {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

/** Watches each signal with one listener. Many calls often share a signal, and Node warns about an eleventh listener. */
export class AbortWatch {
  readonly #watched = new Map<AbortSignal, Watched>();

  /** Returns a function that ends the watch. */
  add(signal: AbortSignal, onAbort: () => void): () => void {
    const { callbacks, listener } = this.#watched.get(signal) ?? this.#watch(signal);
    callbacks.add(onAbort);
    return () => {
      if (!callbacks.delete(onAbort) || callbacks.size > 0) return;
      this.#watched.delete(signal);
      signal.removeEventListener('abort', listener);
    };
  }

  #watch(signal: AbortSignal): Watched {
    const callbacks = new Set<() => void>();
    // The latest first: cancelling an early call makes room, and a later one would be sent only to be cancelled.
    const listener = (): void => [...callbacks].reverse().forEach((callback) => callback());
    const watched = { callbacks, listener };
    this.#watched.set(signal, watched);
    signal.addEventListener('abort', listener);
    return watched;
  }
}

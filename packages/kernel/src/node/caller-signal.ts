/** What a library does with the `AbortSignal` of its caller, which may serve many calls and outlive them all. */
import { describeValue } from '../describe-value.js';
import { OptionsError } from '../errors.js';

const listening = new WeakMap<AbortSignal, Set<() => void>>();

function tellAll(this: AbortSignal): void {
  const listeners = listening.get(this)!;
  for (const listener of [...listeners]) if (listeners.has(listener)) listener();
}

/**
 * Calls the listener when the signal aborts, unless it has aborted already. Returns a function that removes the listener.
 * All calls share one listener of the signal, because Node.js warns of more than ten. So a listener must not throw.
 */
export function onAbort(signal: AbortSignal | null | undefined, listener: () => void): () => void {
  if (!signal) return () => undefined;
  const listeners = listening.get(signal) ?? new Set();
  const own = (): void => listener();
  if (listeners.size === 0) signal.addEventListener('abort', tellAll);
  listening.set(signal, listeners.add(own));
  return () => {
    if (listeners.delete(own) && listeners.size === 0) signal.removeEventListener('abort', tellAll);
  };
}

/** Accepts no signal, and a signal of any realm. @throws OptionsError for anything else, such as its controller */
export function checkSignal(signal: unknown): void {
  if (signal !== undefined && signal !== null && typeof (signal as AbortSignal).addEventListener !== 'function')
    throw new OptionsError('signal', `must be an AbortSignal, such as controller.signal, not ${describeValue(signal)}`);
}

/** The signal among the options of a call that is about to begin. @throws OptionsError, or the reason of an aborted signal */
export function signalOf(options: { readonly signal?: AbortSignal | undefined } | undefined): AbortSignal | undefined {
  const signal = options?.signal;
  checkSignal(signal);
  signal?.throwIfAborted();
  return signal;
}

/**
 * A controller whose signal calls `check` before each read, so that `check` can abort it first. A process that was paused
 * continues its code before it runs a timer, so a signal that only a timer aborts would be late.
 */
export function checkedController(check: () => void): AbortController {
  const controller = new AbortController();
  const { signal } = controller;
  const read = (property: 'aborted' | 'reason'): unknown => {
    if (!Reflect.get(AbortSignal.prototype, 'aborted', signal)) check();
    return Reflect.get(AbortSignal.prototype, property, signal);
  };
  Object.defineProperties(signal, {
    aborted: { get: () => read('aborted') },
    reason: { get: () => read('reason') },
    throwIfAborted: {
      value: (): void => {
        if (signal.aborted) throw signal.reason;
      },
    },
  });
  return controller;
}

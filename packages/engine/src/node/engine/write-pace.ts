/** How long a write that is durable waits for the index of its space. While the backlog of that index is full, it always waits. */
export interface WritePace {
  /** Without it, the write waits until the index has caught up. @internal */
  readonly hasTime?: (() => boolean) | undefined;
}

/** For writes that are too rare to need a pace. */
export const atOnce: WritePace = { hasTime: () => false };

/** The same options for a caller. A write must not miss its deadline for the index, so it waits at most half of the time that is left. */
export function inTimeFor<Options extends WritePace>(caller: { remainingMs(): number }, options: Options): Options {
  const reserveMs = caller.remainingMs() / 2;
  if (reserveMs === Infinity) return options;
  return { ...options, hasTime: () => caller.remainingMs() > reserveMs };
}

import { msBetween, type Clock, type Instant } from '@engram/kernel';

const turnMsMax = 10;
/** Ends a turn where work takes no time, as in a simulation. */
const stepsMax = 4_096;

/** Limits what a chain of promises does in one turn of the event loop, so that probes are answered during a flood. */
export class TurnBudget {
  readonly #clock: Clock;
  #turn: { readonly startedAt: Instant; readonly ended: Promise<void>; steps: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Undefined if this turn has room for another step. Otherwise a promise of the next turn. */
  step(): Promise<void> | undefined {
    const now = this.#clock.now();
    const turn = (this.#turn ??= { startedAt: now, ended: this.#nextTurn(), steps: 0 });
    return turn.steps++ < stepsMax && msBetween(turn.startedAt, now) < turnMsMax ? undefined : turn.ended;
  }

  #nextTurn(): Promise<void> {
    return new Promise((resolve) =>
      this.#clock.soon(() => {
        this.#turn = undefined;
        resolve();
      }),
    );
  }
}

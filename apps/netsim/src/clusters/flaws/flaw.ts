import type { Habit } from '../../memories/habits.js';

/** A realistic bug in the code of a node, planted on purpose to prove that a check finds it. */
export interface ClusterFlaw {
  readonly name: string;
  readonly summary: string;
  /** The scenario in which the bug shows. `caughtBy` is the check that must find it. */
  readonly scenario: string;
  readonly caughtBy: string;
  /** The habits of clients that it needs to show in whole nodes. @default those of the scenario */
  readonly habits?: readonly Habit[];
  /** Changes the code of all nodes in this process. Returns a function that restores it. */
  plant(): () => void;
}

/** The ways in which programs open a log, and the rollouts from one to another. */
import type { Random } from '@engram/kernel';
import type { Trial } from './trial.js';

/**
 * A `current` program opens its log with `name` and `peers`. The others use `id` and `replicas`: a `deprecated` one with all calls,
 * and a `legacy` one with those of release 0.6.0.
 */
export type Spelling = 'current' | 'deprecated' | 'legacy';

const rolloutMs = 8_000;

/** The spellings of each machine, in the order in which it runs them. */
export function drawSpellings(random: Random, size: number): Spelling[][] {
  const all = (...spellings: Spelling[]): Spelling[][] => Array.from({ length: size }, () => spellings);
  const later = random.pick<Spelling>(['current', 'current', 'deprecated']);
  return random.pick([
    all('current'),
    all('current'),
    all('current'),
    all('current'),
    all('legacy'),
    all('deprecated'),
    all('legacy', later),
    // The rollout never reaches the last machine.
    all('legacy', later).with(-1, ['legacy']),
    all(later).with(-1, ['legacy']),
    // A rollback. The first machine is left to run the consumer.
    all(later, 'legacy').with(0, [later]),
  ]);
}

/** Restarts each machine with its next spelling, at some time during the faults. */
export function scheduleRollout(trial: Trial): void {
  const { world, machines } = trial;
  const random = world.random('rollout');
  for (const machine of machines.filter(({ spellings }) => spellings.length > 1))
    world.at(world.nowMs + random.below(rolloutMs), () => {
      trial.faults++;
      machine.spellings = machine.spellings.slice(1);
      machine.stop(() => machine.start());
    });
}

/** Restarts the machines that do not run their last spelling yet. */
export async function finishRollout(trial: Trial): Promise<void> {
  if (trial.isAllCurrent) return;
  for (const machine of trial.machines) {
    machine.spellings = machine.spellings.slice(-1);
    await trial.reach(`${machine.id} does not open`, () => machine.program !== undefined);
    if (machine.program!.spelling === machine.spellings[0]) continue;
    trial.faults++;
    machine.restart();
    await trial.run(500);
  }
}

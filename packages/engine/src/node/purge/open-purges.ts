import type { ClusterDriver, Host } from '@engram/cluster/internal/node';
import type { Engine } from '../engine/index.js';
import { PurgeSteps } from './purge-steps.js';
import { Purges } from './purges.js';

/** @param driver Undefined on a node that runs alone. */
export function openPurges(engine: Engine, driver: ClusterDriver | undefined, { random, clock }: Host): Purges {
  engine.purge.followers = driver && {
    logRolled: () => driver.logRolled(),
    slowest: () => driver.core?.replicas?.slowestFollower(),
  };
  const steps = new PurgeSteps({
    local: engine.purge,
    driver,
    handOver: (space) => {
      const { withoutPrimary } = engine;
      const count = withoutPrimary?.outstandingIn(space) ?? 0;
      if (count > 0) withoutPrimary?.hurry();
      return count;
    },
    dropForeignPatterns: () => engine.consolidator.dropForeign(),
  });
  const answer: PurgeSteps['answer'] = (asked) => {
    // A follower with a full disk may have no room for the entries before the forgets that this step waits for.
    if (asked.step === 'apply') driver?.preferSnapshotsForFullDisks();
    return steps.answer(asked);
  };
  return new Purges({ self: engine.nodeId, steps: { answer }, driver, random: random.fork('purges'), clock });
}

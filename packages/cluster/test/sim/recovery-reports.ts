import type { RecoveryReport } from '../../src/index.js';
import type { SimulatedMachine } from '../../src/testing/simulated-machine.js';

/** What the recoveries of a trial have given up. Any other write that was acknowledged must be there. */
export class RecoveryReports {
  /** Those of calls that have crashed or failed are only in the log. */
  readonly logged: Omit<RecoveryReport, 'stateOf'>[] = [];

  listenTo(machine: Pick<SimulatedMachine, 'onWarning'>): void {
    machine.onWarning = (message, details) => {
      if (message.startsWith('recovering')) this.logged.push(details as RecoveryReport);
    };
  }

  isWhole(partition: number): boolean {
    return this.logged.every(({ partitions }) => partitions.whole.includes(partition));
  }
}

/**
 * Returns a violation for each key that a report calls `whole` although it lacks a write.
 *
 * @param acknowledged By key, the writes that a quorum acknowledged before the recovery.
 * @param read Returns the writes that a key has after it.
 */
export async function falseClaims<Write>(
  report: Pick<RecoveryReport, 'stateOf'>,
  acknowledged: ReadonlyMap<string, readonly Write[]>,
  read: (key: string) => Promise<readonly Write[]>,
): Promise<string[]> {
  const claims = [...acknowledged].map(async ([key, [...writes]]) => {
    if (report.stateOf(key) !== 'whole') return [];
    const stored = new Set(await read(key));
    const missing = writes.filter((write) => !stored.has(write));
    return missing.length === 0 ? [] : [`${key} is called whole, and lacks ${missing.join(', ')}`];
  });
  return (await Promise.all(claims)).flat();
}

import type { QuorumContact } from './quorum-contact.js';
import type { ReplicaParts } from './replica-parts.js';

/** As long as the silence after which a stream is closed. */
const silenceMsMax = 2_000;
const askAgainMs = 500;

/** Why the network keeps this replica from serving. An append needs the primary, and a read the reports of a majority. */
export function contactProblem({ settings, driver, links }: ReplicaParts, contact: QuorumContact): string | undefined {
  if (driver.changes.ended) return undefined;
  const explained = (problem: string): string => [problem, ...links.describeProblems()].join('; ');
  if (!links.reachesMajority) return explained('the requests of this replica reach no majority');
  if (contact.isHeard(silenceMsMax)) return undefined;
  return explained(driver.primary === settings.id ? 'no majority follows this primary' : 'this replica has no primary');
}

/** Asks the others again while they are out of reach, so that the problem ends without a call. Runs until the driver stops. */
export async function regainContact({ driver, links }: ReplicaParts): Promise<void> {
  const { changes } = driver;
  while ((await changes.until(() => !links.reachesMajority)) && !changes.ended) {
    await changes.sleep(askAgainMs);
    // Nothing waits for a replica that hangs, because `close` waits for this job.
    if (!links.reachesMajority) links.askSilent();
  }
}

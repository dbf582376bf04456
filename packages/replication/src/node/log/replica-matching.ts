import type { NodeId } from '@engram/kernel';
import { commonVersion, versionRefusal } from '@engram/kernel/internal/core';
import type { Greeting, Parties } from '../../core/log/call-messages.js';
import type { LogSettings } from './settings.js';

/** Why two replicas cannot work together until one of them gets other options, another directory or another release. */
export interface Mismatch {
  readonly reason: string;
  readonly advice?: string | undefined;
}

const usualAdvice = 'Give all replicas the same peers and primary, and each its own directory.';

/** Compares what another replica says about itself with the settings of this one, whatever carries their messages. */
export class ReplicaMatching {
  readonly #settings: LogSettings;
  /** The last reason that was reported for each replica. Requests are repeated, and their warnings must not be. */
  readonly #warned = new Map<NodeId, string>();

  constructor(settings: LogSettings) {
    this.#settings = settings;
  }

  /** As this replica sees the other one. */
  ofRelease(other: NodeId, greeting: Greeting | undefined): Mismatch | undefined {
    if (greeting === undefined) {
      const advice = 'upgrade all replicas to 0.9.0 first, or stop all and start the new release on each';
      return { reason: `replica ${other} runs a release before 0.8.0; ${advice}`, advice: '' };
    }
    const { versions } = this.#settings;
    if (commonVersion(versions, greeting.versions) !== undefined) return undefined;
    const { message, hint } = versionRefusal('@engram/replication', `replica ${other}`, versions, greeting.versions);
    return { reason: message, advice: hint };
  }

  /** As the caller sees this replica. */
  ofParties({ to, replicas, logId }: Parties, ownLogId: string | undefined): Mismatch | undefined {
    const { id } = this.#settings;
    const ownReplicas = this.#settings.replicas.ids.join(', ');
    if (replicas !== ownReplicas) return { reason: `its replicas are ${ownReplicas}` };
    if (to !== id) return { reason: `replica ${id} listens there` };
    if (ownLogId && logId && logId !== ownLogId) return { reason: 'its directory holds another log' };
    return undefined;
  }

  warn(other: NodeId, { reason, advice = usualAdvice }: Mismatch): void {
    const { directory, addresses, warn } = this.#settings;
    if (this.#warned.get(other) === reason) return;
    this.#warned.set(other, reason);
    const subject = `the log in ${directory} cannot work with ${other} at ${addresses.get(other)}`;
    warn('ENGRAM_LOG_REPLICA_REFUSED', `${subject}: ${reason}. ${advice}`.trimEnd());
  }
}

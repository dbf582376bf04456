/** Replicas of different releases: with other limits, batches and versions, and with messages that the others do not know. */
import type { Random } from '@engram/kernel';
import type { EngramError } from '../../src/index.js';
import type { LogSettings } from '../../src/node/log/settings.js';
import { ofLaterRelease } from '../later-release.js';
import type { ReplicaMachine } from './replica-machine.js';

/** The envelope of an entry, and what a rescue adds. */
const overheadBytes = 56;
const leastBytes = 200;

export interface Release {
  readonly entryBytesMax: number;
  readonly batchEntries: number;
  readonly isLater: boolean;
}

export function drawRelease(random: Random): Release {
  const entryBytesMax = random.pick([leastBytes, 300, 400]);
  return { entryBytesMax, batchEntries: random.pick([1, 3, 6]), isLater: random.chance(0.4) };
}

/** The write-ahead log refuses what is above the limit, so a replica that got such an entry would never catch up. */
export function withRelease(settings: LogSettings, { entryBytesMax, batchEntries, isLater }: Release): LogSettings {
  const { tuning, sockets, versions } = settings;
  const wal = { ...tuning.wal, entryBytesMax: entryBytesMax + overheadBytes };
  const shipping = { ...tuning.shipping, batchEntries, appendBytes: 900 };
  return {
    ...settings,
    entryLimit: { own: entryBytesMax, least: leastBytes },
    tuning: { ...tuning, wal, shipping },
    ...(isLater && { versions: { min: versions.max, max: versions.max + 1 }, sockets: ofLaterRelease(sockets) }),
  };
}

/** Appends an entry of the largest size that all replicas take, and one that is a byte larger. */
export function probeLimit(machine: ReplicaMachine): void {
  const { machines, model } = machine.trial;
  const lowest = Math.min(...machines.map(({ release }) => release!.entryBytesMax));
  const judgeRefusal = (bytes: number, { code, details, message }: EngramError): void => {
    const named = machines.find(({ id }) => id === details['replica']);
    // A replica that has not been heard counts with the least limit.
    const isItsLimit = named && [named.release!.entryBytesMax, leastBytes].includes(details['limit'] as number);
    const isRight = code === 'payload_too_large' && isItsLimit && (details['limit'] as number) < bytes;
    model.check(isRight === true, `${machine.id} refused ${bytes} bytes: ${message}`);
    model.count('entries above a limit');
  };
  for (const bytes of [lowest + 1, lowest])
    machine.inProcess(async (program) => {
      try {
        if ((await program.append('quorum', false, bytes)) === undefined) return;
        model.check(bytes === lowest, `${machine.id} took ${bytes} bytes, although a replica takes only ${lowest}`);
        model.count('entries at the lowest limit');
      } catch (error) {
        judgeRefusal(bytes, error as EngramError);
      }
    });
}

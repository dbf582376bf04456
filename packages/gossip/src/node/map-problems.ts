/** The errors and warnings of a map that cannot get its content, hand it over, or trust its timestamps. */
import { EngramError } from '@engram/kernel';
import { emitWarning, warnOnce } from '@engram/kernel/internal/node';
import type { Outcome } from '../core/contacts.js';
import { otherKindReason } from '../core/map-core.js';
import { openingSilenceMs, type OpeningFailure } from '../core/opening.js';
import type { Records } from '../core/records.js';
import { firstResponseMs } from './peer-watch.js';

export function tooOldError(): EngramError {
  const reason =
    'it runs a release before 0.9.0; upgrade all processes to 0.9.0 first, or stop all and start the new release on each';
  return new EngramError('precondition_failed', reason);
}

export function openingError(name: string, records: Records, peer: string, cause: OpeningFailure): EngramError {
  const start = `Cannot copy the map "${name}" from ${peer}`;
  const details = { peer };
  const hint = 'Try again. To open without the content of that peer, leave it out of peers, and add it with setPeers.';
  if (typeof cause !== 'string') {
    const about = { details: { ...cause.details, peer }, hint: cause.hint };
    return new EngramError(cause.code, `${start}: ${cause.message}.`, about);
  }
  switch (cause) {
    case 'silent': {
      const message = `${start}: it has not responded for ${openingSilenceMs / 1_000} s, and no other peer has content.`;
      return new EngramError('unavailable', message, { details, hint });
    }
    case 'gone': {
      const message = `${start}: it stopped responding before the copy was complete, and no other peer has content.`;
      return new EngramError('unavailable', message, { details, hint });
    }
    case 'denied':
      return new EngramError('invalid_options', `${start}: it has another key.`, {
        details,
        hint: 'Give all processes the same key. To change it, use a keyring.',
      });
    case 'other-kind':
      return new EngramError('invalid_options', `${start}: ${otherKindReason(records)}.`, {
        details,
        hint: 'Give the two maps different names.',
      });
  }
}

export function notReplicatedError(name: string): EngramError {
  return new EngramError('shutting_down', `The map "${name}" has closed before a peer confirmed its writes.`);
}

const silences: Record<Exclude<Outcome, 'delivered'>, string> = {
  absent: 'no map of that name listens there',
  denied: 'it has another key',
  dropped: 'it closes each connection, as a balancer without a backend does',
  unreachable: 'no connection can be made',
  unanswered: 'it is busy, or is another program',
};

export function warnOfSilence(name: string, peer: string, outcome: Outcome | undefined): void {
  const reason = silences[outcome === undefined || outcome === 'delivered' ? 'unanswered' : outcome];
  const message = `The map "${name}" has had no response from its peer ${peer} in ${firstResponseMs / 1_000} s: ${reason}. Check that the peer runs, and its address, name and key.`;
  warnOnce(message, 'ENGRAM_PEER_SILENT');
}

export function warnOfHandover(name: string, silent: readonly string[], isSaved: boolean): void {
  const reason = silent.length > 0 ? `${silent.slice(0, 3).join(', ')} did not confirm it` : 'no peer stays open';
  const fate = isSaved ? 'stays in its directory until it opens again' : 'is lost';
  const message = `The map "${name}" has closed without handing over its content, because ${reason}. What only this process had ${fate}.`;
  emitWarning(message, { code: 'ENGRAM_NOT_HANDED_OVER' });
}

/** Why the timestamps of a map are far ahead, as a sentence about the process from which the first one came. */
export function stampsReason(leadMs: number, role: 'writer' | 'sender' | 'self'): string {
  const lead = `a timestamp ${Math.round(leadMs / 60_000)} minutes ahead of the clock of this process`;
  const causes = {
    writer: `it has made a write with ${lead}. One of the two clocks is wrong, or it has seen such a write before`,
    sender: `it has sent a write with ${lead}. That clock is wrong, or the clock of the writer was`,
    self: `it holds a write with ${lead}, from its file or from before that clock was set back`,
  };
  return `${causes[role]}. Until the clocks reach that time, concurrent writes have an arbitrary order`;
}

export function warnOfStamps(name: string, source: string, reason: string): void {
  const message = `The map "${name}" reports the process ${source}: ${reason}. Synchronize the clocks. To restore the order at once, copy the keys to a map with another name.`;
  emitWarning(message, { code: 'ENGRAM_TIMESTAMP_AHEAD' });
}

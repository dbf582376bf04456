/** The errors and warnings of a map that cannot get its content, or hand it over. */
import { EngramError } from '@engram/kernel';
import { warnOnce } from '@engram/kernel/internal/node';
import type { Outcome } from '../core/contacts.js';
import { otherKindReason } from '../core/map-core.js';
import { openingSilenceMs, type OpeningFailure } from '../core/opening.js';
import type { Records } from '../core/records.js';
import { firstResponseMs } from './peer-watch.js';

export function openingError(name: string, records: Records, peer: string, cause: OpeningFailure): EngramError {
  const start = `Cannot copy the map "${name}" from ${peer}`;
  const details = { peer };
  const hint = 'Try again. To open without the content of that peer, leave it out of peers, and add it with setPeers.';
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
  process.emitWarning(message, { code: 'ENGRAM_NOT_HANDED_OVER' });
}

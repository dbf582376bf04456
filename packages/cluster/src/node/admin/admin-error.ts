import { EngramError } from '@engram/kernel';
import { votersDidNotAgree } from '../../core/admin-command-queue.js';
import type { AdminAnswer } from '../../core/admin-commands.js';
import type { CoordinatorStatus } from '../etcd/external-engine.js';

/** The error for a refused command. A cluster whose map an engine keeps has no voters, so a timeout names that engine. */
export function adminError(
  { code, message, hint }: Extract<AdminAnswer, { kind: 'refused' }>,
  { name, problem }: CoordinatorStatus,
): EngramError {
  if (name === 'builtin' || !message.startsWith(votersDidNotAgree)) return new EngramError(code, message, { hint });
  const late = `${name} did not confirm the change${message.slice(votersDidNotAgree.length)}`;
  return new EngramError(code, problem === undefined ? late : `${late} (${problem})`, {
    hint: `Repair ${name}, or the connection of this node to it. It is safe to retry.`,
  });
}

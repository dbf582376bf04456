import type { Server } from 'node:net';
import type { RequestQueues } from '@engram/engine/internal/node';

/** After this many turns in a row with a new connection, more are likely to wait. */
const turnsInRow = 3;

/**
 * Node.js accepts one connection in each turn of its event loop. While the turns are long, new connections wait in the kernel, where
 * nothing can measure or refuse them, and health probes wait among them. So requests yield until those connections are accepted.
 */
export function acceptFirst(server: Server, queues: Pick<RequestQueues, 'yield'>): void {
  let turns = 0;
  let hasAccepted = false;
  let resume: (() => void) | undefined;
  const endTurn = (): void => {
    if (hasAccepted) {
      if (++turns === turnsInRow) resume = queues.yield();
      setImmediate(endTurn);
    } else {
      resume?.();
      [turns, resume] = [0, undefined];
    }
    hasAccepted = false;
  };
  server.on('connection', () => {
    if (turns === 0 && !hasAccepted) setImmediate(endTurn);
    hasAccepted = true;
  });
}

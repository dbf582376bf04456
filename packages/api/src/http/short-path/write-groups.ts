/**
 * Writes the responses to reads back to back. A write to a socket whose client sleeps also wakes that client, which costs half as
 * much as the read. The rest of a group finds it awake.
 *
 * No response waits beyond the turn of the event loop in which it became ready.
 */

/** Larger groups leave the clients without work while the server reads. */
const groupMax = 24;

let waiting: (() => void)[] = [];
let isScheduled = false;

export function writeInGroup(write: () => void): void {
  waiting.push(write);
  if (waiting.length === groupMax) return writeAll();
  if (!isScheduled) setImmediate(endTurn);
  isScheduled = true;
}

function endTurn(): void {
  isScheduled = false;
  writeAll();
}

function writeAll(): void {
  const writes = waiting;
  waiting = [];
  for (const write of writes) write();
}

/**
 * A setup file of Vitest for the simulations, which `npm test` runs beside all other targets. They get the CPU time that the others
 * leave.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { beforeEach } from 'vitest';

const lowest = constants.priority.PRIORITY_LOW;
/** Vitest limits the time in which a worker must start, and all workers share the priority of their session. */
const startSeconds = 15;

beforeEach(() => {
  if (process.uptime() < startSeconds) return;
  setPriority(lowest);
  // Linux shares the CPU among sessions first, and Nx gives each target its own. That of the user's terminal must keep its share.
  const groupOf = (pid: string | undefined): string => readFileSync(`/proc/${pid}/autogroup`, 'utf8');
  try {
    if (groupOf('self') !== groupOf(process.env['GATE_PID'])) writeFileSync('/proc/self/autogroup', `${lowest}`);
  } catch {
    // The system has no such groups, or limits how often they change. The next test tries again.
  }
});

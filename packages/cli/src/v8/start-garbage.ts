const checkEveryMs = 1_000;
const checksMax = 30;
const idleShareMin = 0.75;

/**
 * A start leaves large buffers behind, such as the newest file of the log, and the next full collection may be hours away. One
 * that is asked for stops the process, so it waits for a quiet moment. A node that has none soon collects by itself.
 */
export function collectAfterStart(
  ram: { collectGarbage(): void },
  idleMs = () => performance.nodeTiming.idleTime,
): void {
  let checks = 0;
  let idleBeforeMs = idleMs();
  const timer = setInterval(() => {
    const isQuiet = idleMs() - idleBeforeMs >= idleShareMin * checkEveryMs;
    idleBeforeMs = idleMs();
    if (isQuiet || ++checks === checksMax) clearInterval(timer);
    if (isQuiet) ram.collectGarbage();
  }, checkEveryMs).unref();
}

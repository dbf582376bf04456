/**
 * Loaded into a node on Linux before its own code. After each SIGUSR2 it prints the most CPU time that the main thread has used
 * between two runs of a timer since the previous signal. Unlike a delay, that hardly depends on the load of the machine.
 * After each SIGWINCH it collects all garbage, and says so.
 */
import { openSync, readSync } from 'node:fs';
import { Session } from 'node:inspector';

const statistics = openSync(`/proc/self/task/${process.pid}/schedstat`, 'r');
const bytes = Buffer.alloc(64);
const usedMs = () => Number.parseInt(bytes.toString('latin1', 0, readSync(statistics, bytes, 0, 64, 0)), 10) / 1e6;

let [before, longest] = [usedMs(), 0];
function note() {
  const now = usedMs();
  [before, longest] = [now, Math.max(longest, now - before)];
}

setInterval(note, 5).unref();
process.on('SIGUSR2', () => {
  note();
  process.stderr.write(`longest turn ${longest.toFixed(1)} ms\n`);
  longest = 0;
});
process.on('SIGWINCH', () => {
  const session = new Session();
  session.connect();
  session.post('HeapProfiler.collectGarbage', () => process.stderr.write('collected\n'));
});

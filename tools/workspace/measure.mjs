/**
 * Runs the command of an Nx target: `node tools/workspace/measure.mjs COMMAND…`. Under `npm test` it also records the
 * time, the CPU time and the last output of the command, which Nx does not report.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LastLines, whatFailed } from './what-failed.mjs';

const words = process.argv.slice(2);
const { GATE_RECORDS: records, NX_TASK_TARGET_PROJECT: project, NX_TASK_TARGET_TARGET: target } = process.env;
// Some tests run Nx themselves. Its tasks are not targets of the gate.
delete process.env.GATE_RECORDS;
// Nx sets it for every task. Tests compare what programs print into a pipe.
delete process.env.FORCE_COLOR;

const began = performance.now();
// Node.js cannot read the CPU time of child processes. A POSIX shell can, with `times`.
const child =
  process.platform === 'win32'
    ? spawn(words.map((word) => (/\s/.test(word) ? `"${word}"` : word)).join(' '), { shell: true })
    : spawn('/bin/sh', ['-c', '"$@" 3>&-; status=$?; times >&3; exit $status', 'sh', ...words], {
        stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
      });
let times = '';
child.stdio[3]?.on('data', (text) => (times += text));
const lines = new LastLines();
for (const name of ['stdout', 'stderr']) {
  child[name].setEncoding('utf8').on('data', (text) => lines.add(text));
  child[name].pipe(process[name]);
}

child.once('close', (status) => {
  process.exitCode = status ?? 1;
  if (records === undefined) return;
  const record = {
    task: `${project}:${target}`,
    seconds: (performance.now() - began) / 1_000,
    cpuSeconds: times === '' ? undefined : sumOf(times),
    failure: status === 0 ? undefined : whatFailed(lines.lines()),
    skipped: lines.lines().filter((line) => line.startsWith('skipped: ')),
  };
  writeFileSync(join(records, `${project}-${target}.json`), JSON.stringify(record));
});

/** `times` prints user and system time of the shell and of its children, each as `1m2.5s`. */
function sumOf(printed) {
  return [...printed.matchAll(/(\d+)m([\d.,]+)s/g)].reduce(
    (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds.replace(',', '.')),
    0,
  );
}

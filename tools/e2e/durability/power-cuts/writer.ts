/** One life of the traced program. It notes each acknowledgement with a system call, which gives it a place in the record. */
import { openSync, readdirSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { directoryOf, openSubject, valueOf, type Place } from './subjects.js';

export interface Life extends Place {
  readonly name: string;
  readonly acknowledgements: string;
  /** A life that is not killed lasts until a checkpoint has made its first segment needless. */
  readonly isKilled: boolean;
}

const life = JSON.parse(process.argv[1]!) as Life;
const subject = await openSubject(life);
const acknowledgements = openSync(life.acknowledgements, 'a');
const segments = (): string[] =>
  readdirSync(join(directoryOf(life.root, 0), 'wal')).filter((name) => name.endsWith('.wal'));
const first = segments()[0]!;

async function write(lane: number): Promise<void> {
  for (let count = 0; life.isKilled ? count < 8 : segments().includes(first); count++) {
    if (count === 1_000) throw new Error(`${first} was never removed`);
    const key = `${life.name}-${lane}-${count}`;
    await subject.set(key, valueOf(key));
    writeSync(acknowledgements, key);
    // A memory cannot be overwritten.
    await subject.set(`ballast-${life.form === 'server' ? key : lane}`, key.padEnd(30_000, ' ballast'));
    await pause(10 * lane);
  }
}

const lanes = [1, 2, 3, 4].map(write);
if (life.isKilled) {
  await Promise.race(lanes);
  writeSync(1, `${subject.pid} ${process.pid}\n`);
  process.kill(subject.pid, 'SIGSTOP');
  await pause(600_000);
} else {
  await Promise.all(lanes);
  await subject.close();
}

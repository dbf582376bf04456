/** Tries to lock a file with no free descriptor, then with one, and so on. Prints the outcomes. */
import { closeSync, openSync } from 'node:fs';
import { lockForWriting } from '../src/node/system/writer-lock.js';

const held: number[] = [];

function leaveFree(count: number): void {
  try {
    for (;;) held.push(openSync('/dev/null', 'r'));
  } catch {
    for (const descriptor of held.splice(0, count)) closeSync(descriptor);
  }
}

const outcomes = new Set<string>();
for (let free = 0; free < 12; free++) {
  leaveFree(free);
  try {
    const unlock = await lockForWriting(process.argv[2]!, 'The directory');
    await unlock();
    outcomes.add('locked');
  } catch (error) {
    outcomes.add((error as NodeJS.ErrnoException).code!);
  }
}
console.log([...outcomes].join());

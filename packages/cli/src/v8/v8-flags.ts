/** Changes V8's flags while the process runs. Node.js does not promise that this works, so each change is checked. */
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import type { Log } from '@engram/kernel';

/** The flags that a node changes, with V8's own values. */
const defaults = { 'heap-growing-percent': 0, 'semi-space-growth-factor': 2 };

type Flag = keyof typeof defaults;

const given = `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`.replaceAll('_', '-');
const changed = new Map<Flag, number>();
const ignored = new Set<Flag>();

/** Whether the operator has passed a flag with this in its name. */
export const isGiven = (name: string): boolean => given.includes(name);

/** Leaves the flag alone if the operator has set it, or if V8 has ignored it before. */
export function setFlag(name: Flag, value: number, log: Pick<Log, 'warn'>): void {
  if (value === (changed.get(name) ?? defaults[name]) || ignored.has(name) || isGiven(name)) return;
  if (changesFlags(`--${name}=${value}`)) return void changed.set(name, value);
  ignored.add(name);
  log.warn(
    { flag: name, node_js: process.version },
    `V8 does not take --${name}; the node runs with its default, and may need more RAM or CPU time`,
  );
}

/** Sets a flag, and tells whether V8 took it: the tag of cached code is a hash of all flags. */
function changesFlags(flag: string): boolean {
  const before = cachedDataVersionTag();
  setFlagsFromString(flag);
  return cachedDataVersionTag() !== before;
}

/** V8 rejects cached code that was saved under other flags than those of the process that reads it. */
export function withDefaultFlags<Result>(work: () => Result): Result {
  for (const name of changed.keys()) setFlagsFromString(`--${name}=${defaults[name]}`);
  const result = work();
  for (const [name, value] of changed) setFlagsFromString(`--${name}=${value}`);
  return result;
}

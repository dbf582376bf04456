/**
 * Invariant: of a process's schedules with one name in one cluster, only the newest runs. A reload of modules makes a new
 * schedule, and often a new handle, without ending the old ones.
 */
import type { Log } from '@engram/kernel';
import { partsOf, printOrDrop } from '@engram/kernel/internal/node';
import type { ClusterNodeHandle } from '../../node/cluster-node.js';
import type { AdapterCluster } from '../../open/cluster.js';
import { isCluster } from '../adapter-store.js';

type Handle = AdapterCluster | ClusterNodeHandle;

interface Entry {
  readonly handle: Handle;
  resume(): void;
  suspend(): void;
  stop(): void;
}

/** By process or handle, and then by cluster and name, with the newest last. It outlives a reload of this module. */
type Lines = WeakMap<object, Map<string, Entry[]>>;
const linesKey = Symbol.for('engram.schedules');

/**
 * Runs `follow` while this is the newest schedule. A newer one of the same handle ends it. One of another handle only suspends
 * it, because a test may open two handles and close either.
 *
 * @param follow Ends when its signal aborts or the handle closes, and never rejects.
 * @returns A function that stops the schedule and waits for `follow`.
 */
export function whileNewest(
  handle: Handle,
  name: string,
  follow: (signal: AbortSignal) => Promise<void>,
): () => Promise<void> {
  const [lines, key] = linesOf(handle, name);
  const line = lines.get(key) ?? [];
  let running: AbortController | undefined;
  let ended: Promise<void> = Promise.resolve();
  const entry: Entry = {
    handle,
    resume() {
      if (running) return;
      const { signal } = (running = new AbortController());
      const following = follow(signal).then(() => void (signal.aborted || entry.stop()));
      ended = ended.then(() => following);
    },
    suspend() {
      running?.abort();
      running = undefined;
    },
    stop() {
      if (!line.includes(entry)) return;
      line.splice(line.indexOf(entry), 1);
      entry.suspend();
      if (line.length === 0) lines.delete(key);
      line.at(-1)?.resume();
    },
  };
  const replaced = line.find((older) => older.handle === handle);
  if (line.length > 0) warnOfReplacement(handle, name);
  line.at(-1)?.suspend();
  line.push(entry);
  lines.set(key, line);
  replaced?.stop();
  entry.resume();
  return () => {
    entry.stop();
    return ended;
  };
}

function warnOfReplacement(handle: Handle, name: string): void {
  const message = `the schedule ${name} replaces an earlier one of that name in this process; if they are different jobs, give each its own name`;
  // A wrapper of the user's own has no log.
  const { log } = handle as { readonly log?: Log };
  if (log) log.warn({ schedule: name }, message);
  else printOrDrop(() => console.warn(message));
}

function linesOf(handle: Handle, name: string): [lines: Map<string, Entry[]>, key: string] {
  const all = ((globalThis as { [linesKey]?: Lines })[linesKey] ??= new WeakMap());
  const place = isCluster(handle) ? handle.scope?.place : undefined;
  const { host } = handle as AdapterCluster;
  const owner = place === undefined ? handle : partsOf(host).isReal ? globalThis : host;
  if (!all.has(owner)) all.set(owner, new Map());
  return [all.get(owner)!, JSON.stringify([place, name])];
}

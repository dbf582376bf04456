import { EngramError, type Log } from '@engram/kernel';
import type { Binary } from '../../core/store/rows.js';
import type { Entry, KeyRange, StateMachine } from '../state-machine.js';
import { keptEntry, kindOf } from './store-codec.js';
import type { StoreState } from './store-state.js';

const keptBytesMax = 128 * 1024 * 1024;
const overheadBytes = 64;

export function noStateMachineError(): EngramError {
  return new EngramError('precondition_failed', 'This node has no state machine, so it takes no appended entries.', {
    hint: 'Pass the same state machine to startClusterNode on all nodes, or use node.store().',
  });
}

/**
 * The state of a node whose program passes no state machine. During a deploy, other nodes may have one. Their entries and
 * snapshots are kept unread, because this node counts toward their quorums.
 */
export class StoreAlone implements StateMachine {
  readonly #store: StoreState;
  readonly #log: Pick<Log, 'warn'>;
  readonly #kept = new Map<number, Set<Binary>>();
  #bytes = 0;

  constructor(store: StoreState, log: Pick<Log, 'warn'>) {
    this.#store = store;
    this.#log = log;
  }

  apply(entries: readonly Entry[]): void {
    for (const { partition, payload } of entries)
      if (!this.#store.take(partition, payload)) this.#keep(partition, keptEntry(payload));
  }

  check(payload: Uint8Array): void {
    if (kindOf(payload) !== 'batch' && this.#bytes >= keptBytesMax) throw noStateMachineError();
  }

  snapshot({ partition }: KeyRange): readonly Uint8Array[] {
    const kept = Array.from(this.#kept.get(partition) ?? [], (part) => Buffer.from(part, 'latin1'));
    return [...kept, ...this.#store.snapshot(partition)];
  }

  merge(part: Uint8Array, { partition }: KeyRange): void {
    if (!this.#store.take(partition, part)) this.#keep(partition, part);
  }

  remove({ partition }: KeyRange): void {
    for (const { length } of this.#kept.get(partition) ?? []) this.#bytes -= overheadBytes + length;
    this.#kept.delete(partition);
    this.#store.remove(partition);
  }

  #keep(partition: number, bytes: Uint8Array): void {
    if (this.#bytes === 0)
      this.#log.warn(
        { partition },
        'this node has no state machine, and keeps the entries of other nodes unread; start it with theirs',
      );
    const [parts, part] = [this.#kept.get(partition) ?? new Set<Binary>(), Buffer.from(bytes).toString('latin1')];
    if (!parts.has(part)) this.#bytes += overheadBytes + part.length;
    this.#kept.set(partition, parts.add(part));
  }
}

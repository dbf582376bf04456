import types from 'node:util/types';
import type { Entry, StateMachine } from '../state-machine.js';
import { partOf } from '../storage/snapshot-parts.js';
import { escaped, kindOf, unescaped } from './store-codec.js';
import type { StoreState } from './store-state.js';

/** One state machine for the store and that of the program, which share the log and the snapshots. */
export function withStore(machine: StateMachine, store: StoreState): StateMachine {
  return {
    apply(entries) {
      const own: Entry[] = [];
      for (const { partition, payload } of entries)
        if (!store.take(partition, payload)) own.push({ partition, payload: unescaped(payload) });
      return own.length > 0 ? machine.apply(own) : undefined;
    },
    check(payload) {
      if (kindOf(payload) !== 'batch') machine.check?.(unescaped(payload));
    },
    snapshot(range) {
      const own = machine.snapshot(range);
      if (typeof own?.[Symbol.iterator] !== 'function') return own;
      return (function* () {
        for (const part of own) yield escaped(types.isUint8Array(part) ? part : partOf(part));
        yield* store.snapshot(range.partition);
      })();
    },
    merge(part, range) {
      if (kindOf(part) === 'kept-entry') machine.apply([{ partition: range.partition, payload: unescaped(part) }]);
      else if (!store.take(range.partition, part)) machine.merge(unescaped(part), range);
    },
    remove(range) {
      store.remove(range.partition);
      machine.remove?.(range);
    },
  };
}

/** What release af5a3e8 offers on a node. See also `core/deprecated.ts`. */
import type { Clock, TimerClock } from '@engram/kernel';
import type { Address, Namesake, StreamId } from '../core/index.js';
import type { RejectionReason } from './transport/rejection-log.js';
import type { Waiting } from './swim-node.js';

/** The deprecated methods of a node. The result of `createSwim` has them; other implementations need not. */
export interface DeprecatedNodeMethods {
  /** @deprecated Use `findIdConflict`. */
  findNamesake?(options?: Waiting): Promise<Namesake | undefined>;
  /** @deprecated Called by the node's own transport. For another transport, drive a `SwimCore`. */
  receiveDatagram?(from: Address, bytes: Uint8Array): void;
  /** @deprecated Called by the node's own transport. For another transport, drive a `SwimCore`. */
  receiveFrame?(stream: StreamId, from: Address, bytes: Uint8Array): void;
  /** @deprecated Called by the node's own transport. For another transport, drive a `SwimCore`. */
  streamClosed?(stream: StreamId, reason: string): void;
  /** @deprecated Called by the node's own transport. For another transport, drive a `SwimCore`. */
  reject?(reason: RejectionReason, from: Address): void;
  /** @deprecated Pass an async iterable as `seeds`: the node follows it. */
  seedsChanged?(): void;
}

/** Completes a clock that has only `now` and `schedule`. */
export function withSoon(clock: TimerClock): Clock {
  if (clock.soon) return clock as Clock;
  return {
    now: () => clock.now(),
    schedule: (at, run) => clock.schedule(at, run),
    soon: (run) => void setImmediate(run),
  };
}

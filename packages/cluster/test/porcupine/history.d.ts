/** Makes random calls of the store, and records them by key for Porcupine. */
import type { Random } from '@engram/kernel';
import type { Store } from '../../src/index.js';
/** Values are positive, and 0 stands for an absent key. They hardly repeat, so the model compares them in place of versions. */
export interface Call {
  readonly verb: 'get' | 'set' | 'delete' | 'add';
  readonly value?: number;
  readonly expected?: number;
  /** The value that this call creates must not expire sooner. */
  readonly livesUntilMs?: number;
  readonly began: number;
  ended?: number;
  endedAtMs?: number;
  /** Undefined while the outcome is unknown. */
  result?: number;
}
export type CalledStore = Omit<Store<number>, 'get'>;
export declare class History {
  #private;
  readonly calls: Map<string, Call[]>;
  readonly counts: {
    'store calls': number;
    'store calls refused': number;
    'store calls in doubt': number;
  };
  constructor(random: Random, nowMs: () => number, busyKeys?: number);
  /** Rejects like the call. */
  callAtRandom(store: CalledStore, timeoutMs?: number): Promise<unknown>;
  read(store: CalledStore, key: string, timeoutMs: number): Promise<void>;
  /** A scan counts as a read of each key with the prefix. Returns the keys that it found. */
  scan(store: CalledStore, prefix?: string, timeoutMs?: number): Promise<string[]>;
  /** Ends the watches, so that nothing more is recorded. */
  end(): void;
  /** Stops using and judging keys whose loss a recovery has reported. */
  giveUp(isLost: (key: string) => boolean): void;
}

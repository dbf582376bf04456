import { isWrite, underLease, type Request } from '../../core/store/commands.js';
import { stepsMax } from '../../core/store/sequences.js';
import type { Deadline } from '../calls/open-calls.js';
import type { TimeLimit } from '../calls/time-limit.js';
import { commandBytes, type Response } from './store-codec.js';

const sequenceBytesMax = 512 * 1024;

export interface Call {
  readonly request: Request;
  readonly limit: TimeLimit;
  deadline: Deadline | undefined;
  /** For a command without a receipt. Each hit has its own, below -1, by which a primary notices a repetition. */
  readonly number: number;
  isOver: boolean;
  /** Whether it has left its queue, and so may have been sent. */
  wasTaken?: boolean;
  resolve(response: Response): void;
  reject(error: unknown): void;
}

/** Has the key to itself until it resolves. */
export type Hold = () => Promise<void>;

/** What waits for the calls in flight on one key, in the order in which it was asked for. */
export type KeyQueue = (Call | Hold)[];

/**
 * Takes the calls that one command can serve: reads that share a response, or a write with all that follows it. So a hot key
 * costs a round trip for each such group, and not for each call.
 */
export function takeGroup(queue: KeyQueue): Call[] {
  const { request: first } = queue[0] as Call;
  const writes = isWrite(first);
  let bytes = 0;
  const end = queue.findIndex((call, at) => {
    if (typeof call === 'function') return true;
    if (!writes) return isWrite(call.request) || (first.value === underLease && call.request.value !== underLease);
    bytes += commandBytes(call.request);
    return at === stepsMax || (at > 0 && bytes > sequenceBytesMax);
  });
  return queue.splice(0, end < 0 ? Infinity : end) as Call[];
}

/** Ended calls no longer count toward the bounds of a caller, so their values must not pile up. */
export function dropEnded(queue: KeyQueue): void {
  let kept = 0;
  for (const each of queue) if (typeof each === 'function' || !each.isOver) queue[kept++] = each;
  queue.length = kept;
}

import { EngramError, type NodeId } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import { indeterminate, repeatHint } from '../engine/refusals.js';
import type { CircuitBreaker } from './circuit-breaker.js';

/** Details of an attempt that failed. */
export interface FailedAttempt {
  readonly to: NodeId;
  /** Whether the request, or a part of it, may have reached the other node. */
  readonly written: boolean;
  /** Whether the request changes nothing, so that its failure leaves nothing uncertain. */
  readonly safe: boolean;
  readonly cause?: unknown;
}

/** @throws EngramError `unavailable` while the circuit breaker of the peer allows no attempt. */
export function requireAdmitted(breaker: CircuitBreaker, to: NodeId, nowMs: number): void {
  if (breaker.admit(nowMs)) return;
  throw new EngramError(
    'unavailable',
    `${to} could not be reached several times in a row and is not tried at the moment.`,
    {
      details: { node: to, retryAfterMs: Math.ceil(breaker.waitMs(nowMs)) },
    },
  );
}

export function addressUnknown(to: NodeId): EngramError {
  return new EngramError('unavailable', `This node does not know the address of ${to}.`, {
    hint: 'Try again in a moment; `engram members` shows the nodes that this one knows.',
    details: { node: to },
  });
}

export function peerUnreachable(failed: FailedAttempt): EngramError {
  const { to, written, cause } = failed;
  return new EngramError(
    'unavailable',
    `${to} ${written ? 'disconnected before it responded' : 'cannot be reached'}: ${textOf(cause)}.`,
    optionsOf(failed),
  );
}

export function deadlineExceeded(failed: FailedAttempt, deadlineMs: number): EngramError {
  return new EngramError(
    'deadline_exceeded',
    `${failed.to} did not respond within ${Math.max(1, Math.round(deadlineMs))} ms.`,
    optionsOf(failed),
  );
}

export function clientCancelled(failed: FailedAttempt): EngramError {
  return new EngramError('unavailable', 'The client disconnected before the response arrived.', optionsOf(failed));
}

/**
 * The refusal of a write that was sent before, to a node that did not answer. That attempt may have succeeded, even if the memory
 * is gone by now. Only a conflict holds for it as well.
 */
export function refusedLater(error: EngramError): EngramError {
  return error.code === 'id_conflict' ? error : indeterminate(error);
}

/**
 * The error is marked as indeterminate only for a write whose outcome is unknown. A failed read leaves nothing
 * uncertain.
 */
function optionsOf({ to, written, safe, cause }: FailedAttempt): ConstructorParameters<typeof EngramError>[2] {
  const isIndeterminate = written && !safe;
  return {
    cause,
    ...(isIndeterminate ? { hint: repeatHint } : {}),
    details: { node: to, ...(isIndeterminate ? { indeterminate: true } : {}) },
  };
}

function textOf(cause: unknown): string {
  const text = isError(cause) ? cause.message || ('code' in cause ? String(cause.code) : cause.name) : String(cause);
  return text.replace(/\.$/, '');
}

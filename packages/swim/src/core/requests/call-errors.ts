import type { EngramError, NodeId } from '@engram/kernel';
import { versionRefusal } from '@engram/kernel/internal/core';
import { updateTopic } from '../broadcasts/update.js';
import { isReachable } from '../membership/claims.js';
import type { Member } from '../membership/member.js';
import { tooLarge } from '../membership/metadata.js';
import { refusals } from '../membership/refusal-check.js';
import { spokenVersions, type Stranger } from '../transport/terms.js';
import type { Membership } from './call-context.js';
import { leavingText, type Failure } from './frames.js';
import type { CallError, StartCall } from './messages.js';

/** A payload that another member does not take. */
export interface Excess {
  readonly limitedBy: NodeId;
  readonly bytes: number;
  /** Unless `isTold`, the most that the member is known to take. */
  readonly bytesMax: number;
  readonly isTold: boolean;
}

/** @param what such as `a request` */
export function tooLargeFor(what: string, { limitedBy, bytes, bytesMax, isTold }: Excess): CallError {
  const cause = isTold
    ? ''
    : ' as far as is known: it runs 0.9.0, which tells no limit, and closed a connection at this size';
  return {
    code: 'payload_too_large',
    message: tooLarge(what, bytes, bytesMax, limitedBy) + cause,
    hint: `Send less at once, or raise protocol.streamBytesMax on ${limitedBy}.`,
    details: { limitedBy, bytes, bytesMax },
  };
}

export function noCommonVersion({ id, address, versions }: Stranger): EngramError {
  return versionRefusal('@engram/swim', `${id} at ${address}`, spokenVersions, versions, {
    member: id,
    mayHaveRun: false,
  });
}

export function unavailable(message: string): CallError {
  return { code: 'unavailable', message };
}

/** `reason` is why the direct connection has failed. */
export function noRoute(to: NodeId, reason: string): CallError {
  return { ...unavailable(`${to} cannot be reached: ${reason}`), ...(refusals.has(reason) && { isRefused: true }) };
}

/** The error of a node that does not take part, for an action such as `sending`. */
export function notReady(phase: Membership['phase'], action: string): CallError {
  const message = `join before ${action}`;
  if (phase !== 'leaving' && phase !== 'left') return { code: 'not_ready', message };
  return {
    code: 'not_ready',
    message: `the node ${phase === 'left' ? 'has left' : 'is leaving'}; ${message} again`,
    hint: 'Stop the work that uses the node before you call leave(), or catch this error during the shutdown.',
  };
}

/** Why a call cannot be made, however many others wait. Undefined if it can. */
export function invalidCall(membership: Membership, { to, topic, bytes }: StartCall): CallError | undefined {
  const { messageBytesMax } = membership.options;
  const member = membership.member(to);
  const isLocal = topic !== undefined && to === membership.self().id;
  if (!isLocal && membership.phase !== 'joined') return notReady(membership.phase, 'sending');
  if (!member) return unavailable(`${to} is not a member`);
  if (!isLocal && !isReachable(member)) return unavailable(`${to} is not alive`);
  if (bytes.length <= messageBytesMax || topic === updateTopic) return undefined;
  const what = topic === undefined ? 'a message' : 'a request';
  return { code: 'payload_too_large', message: tooLarge(what, bytes.length, messageBytesMax) };
}

/** Why the process of this generation is gone, given the latest state of its member. Undefined if it is not. */
export function departure(member: Member, generation: number): CallError | undefined {
  if (member.generation > generation) return unavailable(`${member.id} has restarted`);
  if (member.generation < generation || isReachable(member)) return undefined;
  return unavailable(`${member.id} ${member.state === 'left' ? 'has left' : 'is dead'}`);
}

export function takesNoRequests(to: NodeId): CallError {
  return {
    code: 'precondition_failed',
    message: `${to} runs the core of @engram/swim alone, which does not answer requests`,
    hint: 'Use send, or start that member with createSwim.',
  };
}

export function tooLate(to: NodeId, timeoutMs: number): CallError {
  return { code: 'deadline_exceeded', message: `${to} did not respond within ${timeoutMs} ms` };
}

/** The caller's error for a failure that a member reported. */
export function reported(
  failure: Failure,
  text: string,
  { to, topic, timeoutMs }: { to: NodeId; topic: string | undefined; timeoutMs: number },
): CallError {
  const handler = topic ? `handler for the topic ${topic}` : 'handler without a topic';
  switch (failure) {
    case 'no-handler':
      return {
        code: 'route_not_found',
        message: `${to} has no ${handler}`,
        hint: 'Call handle on that member before it joins, with the same topic.',
      };
    case 'handler-failed':
      return { code: 'internal', message: `the handler of ${to} failed: ${text}`, hint: `See the ${handler}.` };
    case 'answer-too-large':
      return { code: 'payload_too_large', message: `${to} cannot answer: ${text}` };
    case 'answer-dropped':
      return unavailable(`${to} dropped its response, because too many others wait to be sent`);
    case 'busy':
      if (text === leavingText) return unavailable(`${to} is leaving`);
      return { code: 'overloaded', message: `${to} handles too many requests already` };
    case 'late':
      return tooLate(to, timeoutMs);
  }
}

import type { ErrorCode, NodeId } from '@engram/kernel';
import type { VersionRange } from '@engram/kernel/internal/core';
import type { Address, Member } from '../membership/member.js';
import type { ProbeOutcome, Rejection, StreamId } from '../messages.js';
import type { Failure } from './frames.js';
import type { Opening } from './hello.js';

export type Protocol = 'TCP' | 'UDP';

/** A call of this node. The driver chooses rising numbers from 1. */
export type CallId = number;
/** One run of a handler. The core chooses it. */
export type RunId = number;

export interface StartCall {
  readonly kind: 'call';
  readonly call: CallId;
  readonly to: NodeId;
  /** Undefined for a message, which has no handler and is only acknowledged. */
  readonly topic: string | undefined;
  /** Must not change afterwards. */
  readonly bytes: Uint8Array;
  readonly timeoutMs: number;
  /** A connection that carries only such calls is closed after the last of them. */
  readonly isRare?: boolean | undefined;
  /** The size that the member must take. @default the length of `bytes` */
  readonly checkedBytes?: number | undefined;
}

export interface HandlerFailed {
  readonly kind: 'handler-failed';
  readonly run: RunId;
  readonly failure: Failure;
  readonly text: string;
  /** The code and the details of what the handler threw, as the driver encodes them. */
  readonly errorParts?: Uint8Array | undefined;
}

export type CallEvent =
  | StartCall
  /** The caller has stopped waiting. No effect reports the call any more. */
  | { readonly kind: 'cancel'; readonly call: CallId }
  | { readonly kind: 'stream-opened'; readonly stream: StreamId; readonly from: Address; readonly opening: Opening }
  /** The other machine has accepted a stream of this node. Its process may not have seen it yet. */
  | { readonly kind: 'stream-connected'; readonly stream: StreamId }
  | { readonly kind: 'stream-received'; readonly stream: StreamId; readonly bytes: Uint8Array }
  | { readonly kind: 'stream-closed'; readonly stream: StreamId; readonly reason: string }
  | { readonly kind: 'datagram-received'; readonly bytes: Uint8Array }
  | { readonly kind: 'probe-finished'; readonly member: NodeId; readonly outcome: ProbeOutcome }
  | { readonly kind: 'handler-returned'; readonly run: RunId; readonly bytes: Uint8Array }
  | HandlerFailed
  | { readonly kind: 'member-changed'; readonly member: Member }
  /** This node advertises another address. */
  | { readonly kind: 'moved' }
  /** While this node leaves, it refuses new requests. */
  | { readonly kind: 'leaving'; readonly isLeaving: boolean }
  /** This node has left or was superseded. */
  | { readonly kind: 'stopped'; readonly reason: string };

/** Why a call or the run of a handler ended early. */
export interface CallError {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint?: string;
  readonly details?: Readonly<Record<string, unknown>>;
  /** The member's address has refused the connection, and no detour was found. */
  readonly isRefused?: boolean;
}

export type CallEffect =
  /** `to` is undefined for a connection of this node to itself, which needs no socket. */
  | {
      readonly kind: 'open-stream';
      readonly stream: StreamId;
      readonly to: Address | undefined;
      readonly bytes: Uint8Array;
    }
  | { readonly kind: 'send-stream'; readonly stream: StreamId; readonly bytes: Uint8Array }
  | { readonly kind: 'close-stream'; readonly stream: StreamId }
  | { readonly kind: 'send-datagram'; readonly to: Address; readonly bytes: Uint8Array }
  /** The membership protocol should probe this member next. */
  | { readonly kind: 'probe-wanted'; readonly name: NodeId }
  /** A later process of the member has responded, which membership does not know yet. */
  | { readonly kind: 'restart-seen'; readonly name: NodeId }
  /** A running member has lost its last route, or has one again. The loss also ends when it leaves or restarts. */
  | { readonly kind: 'route-changed'; readonly name: NodeId; readonly hasRoute: boolean }
  /** The member has no version in common with this node. */
  | { readonly kind: 'stranger-seen'; readonly member: Member; readonly versions: VersionRange }
  | { readonly kind: 'port-blocked'; readonly member: Member; readonly protocols: readonly Protocol[] }
  | { readonly kind: 'call-answered'; readonly call: CallId; readonly bytes: Uint8Array }
  /** `mayHaveRun` is false if it is certain that no handler has seen the call. */
  | {
      readonly kind: 'call-failed';
      readonly call: CallId;
      readonly error: CallError;
      readonly mayHaveRun: boolean;
      readonly errorParts?: Uint8Array;
    }
  /** No kept connection can carry this message. It was not sent, and needs a stream of its own. */
  | { readonly kind: 'message-returned'; readonly call: CallId; readonly bytes: Uint8Array }
  | {
      readonly kind: 'run-handler';
      readonly run: RunId;
      readonly from: NodeId;
      readonly topic: string;
      readonly bytes: Uint8Array;
    }
  | { readonly kind: 'abort-handler'; readonly run: RunId; readonly error: CallError }
  | { readonly kind: 'message-received'; readonly from: NodeId; readonly bytes: Uint8Array }
  | { readonly kind: 'rejected'; readonly reason: Rejection; readonly from: Address };

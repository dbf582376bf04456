/** Exports under the names of earlier releases. */
import type { NodeId } from '@engram/kernel';
import { Metadata } from '@grpc/grpc-js';
import {
  serveForwardedCalls,
  type ServeForwardedOptions,
  resolveFrameStreamOptions as resolve,
  type CallHandler,
  type CallResult,
  greetingOf,
  peerHeaders,
  peerOf,
  peerProtocolVersion,
} from '@engram/peers/internal/node';
import type { CloseReason, FrameStreamOptions, PeerIdentity } from '@engram/peers';
import { toCallHandler } from './grpc-service.js';
import { SessionTracker } from './session-token.js';

/** @deprecated Use `toCallHandler`. */
export const toCallAnswerer = toCallHandler;
/** @deprecated Use `serveForwardedCalls`. */
export const answerForwarded = serveForwardedCalls;

/** @deprecated Use `ServeForwardedOptions`. */
export type AnswerForwardedOptions = ServeForwardedOptions;
/** @deprecated Use `CallResult`. */
export type AnsweredCall = CallResult;
/** @deprecated Use `CallHandler`. */
export type CallAnswerer = CallHandler;
/** @deprecated Use `CloseReason`. */
export type StreamEnd = CloseReason;

/** @deprecated Use `SessionTracker`. */
export class SessionKeeper extends SessionTracker {
  /** @deprecated Use `recordWrite`. */
  wrote(token: string | undefined): void {
    this.recordWrite(token);
  }
}

/** @deprecated `callPeer` and `servePeer` fill in the defaults and check the values themselves. */
export function resolveFrameStreamOptions(options: FrameStreamOptions = {}): Required<FrameStreamOptions> {
  const resolved = resolve(options);
  return { ...resolved, silenceMs: resolved.idleTimeoutMs };
}

/**
 * Returns gRPC metadata that identifies a node.
 *
 * @deprecated `callPeer` and `servePeer` exchange identities in their handshake.
 */
export function introduction({ clusterId, nodeId }: PeerIdentity): Metadata {
  const metadata = new Metadata();
  metadata.set(peerHeaders.cluster, clusterId);
  metadata.set(peerHeaders.node, nodeId);
  metadata.set(peerHeaders.protocol, String(peerProtocolVersion));
  return metadata;
}

/**
 * Returns the id of the node that sent this metadata.
 *
 * @throws EngramError `invalid_argument` for another protocol version, another cluster, an invalid id, or this node's id
 * @deprecated `callPeer` and `servePeer` exchange identities in their handshake.
 */
export function readIntroduction(metadata: Metadata, self: PeerIdentity): NodeId {
  const value = (key: string): string => String(metadata.get(key)[0] ?? '');
  const greeting = greetingOf(self, {
    protocol: Number(value(peerHeaders.protocol)),
    protocolMin: 0,
    clusterId: value(peerHeaders.cluster),
    nodeId: value(peerHeaders.node),
  });
  return peerOf(greeting, self);
}

import type { ErrorCode, NodeId } from '@engram/kernel';
import type { Address, Member, Metadata } from './membership/member.js';

/**
 * Input of the core, sent by a driver.
 *
 *     driver                         core
 *       | join ----------------------> |
 *       | <--- open-stream(seed) ----- |
 *       | stream-received -----------> |   the seed's answer
 *       | <--- member-joined, ... ---- |
 *       | <--- join-finished --------- |
 *       |                              |
 *       | wake ----------------------> |   every probe period
 *       | <--- send-datagram(ping) --- |
 *       | datagram-received(ack) ----> |
 *
 * A stream carries a few whole frames. The core numbers the streams that it opens with positive ids. The driver
 * numbers the streams that other nodes opened with negative ids, and never reuses one.
 */
export type SwimEvent =
  /** `from` is the source address as the socket reports it, in the spelling that this driver always uses. */
  | { readonly kind: 'datagram-received'; readonly from: Address; readonly bytes: Uint8Array }
  /** One whole frame, on a stream that either side opened. The driver has checked its length. */
  | { readonly kind: 'stream-received'; readonly stream: StreamId; readonly from: Address; readonly bytes: Uint8Array }
  /** The peer closed the stream, it broke, or it could not be opened. Not sent for streams that the core closed. */
  | { readonly kind: 'stream-closed'; readonly stream: StreamId; readonly reason: string }
  /** Join, or join again after leaving. Allowed at any time: a node that has joined contacts the seeds again. */
  | {
      readonly kind: 'join';
      readonly request: RequestId;
      /** The addresses to contact. @default some of the resolved seeds */
      readonly seeds?: readonly Address[];
      /** Peers from before a restart. They are tried now and then, like dead members. */
      readonly knownPeers?: readonly Address[];
    }
  | { readonly kind: 'leave'; readonly request: RequestId }
  /**
   * Ask the seeds whether another process uses this node's id, without joining. For a node that has not joined; a
   * `join` ends the check.
   */
  | { readonly kind: 'check-id-conflict'; readonly request: RequestId }
  /** Raise the generation above that of another process with this id, before joining. */
  | { readonly kind: 'supersede'; readonly request: RequestId; readonly generation: number }
  /** The current addresses of the configured seeds. Replaces the previous ones. */
  | { readonly kind: 'seeds-resolved'; readonly addresses: readonly Address[] }
  /**
   * A start would now advertise this address. The node takes it, unless its machine still has the advertised one and another
   * machine has probed it there. Ignored unless the node has joined.
   */
  | { readonly kind: 'address-found'; readonly address: Address; readonly hasLostAdvertised: boolean }
  /** A node that has received nothing since its last, failed probe spreads the new value once it receives again. */
  | { readonly kind: 'set-metadata'; readonly request: RequestId; readonly bytes: Uint8Array }
  /** Metadata that the driver has got from its owner by a way of its own. Ignored unless the core is pulling it. */
  | {
      readonly kind: 'metadata-fetched';
      readonly id: NodeId;
      readonly generation: number;
      readonly version: number;
      readonly bytes: Uint8Array;
    }
  /**
   * Sent to all members. Each member receives it with high probability, and each application at most once. Small
   * payloads. `isCopy` marks what `createSwim` has also sent over its connections; other drivers leave it out, and
   * deliver a received copy like any broadcast.
   */
  | {
      readonly kind: 'broadcast';
      readonly request: RequestId;
      readonly topic: string;
      readonly bytes: Uint8Array;
      readonly isCopy?: boolean;
      /** What identifies a copy, which several members may make. @internal */
      readonly original?: { readonly origin: NodeId; readonly number: number };
    }
  /** Sent to one member. A reliable message goes by stream and completes when the peer has received it. */
  | {
      readonly kind: 'send-message';
      readonly request: RequestId;
      readonly to: NodeId;
      readonly bytes: Uint8Array;
      readonly reliable: boolean;
    }
  /** The application suspects that this member has failed, so it is probed next. */
  | { readonly kind: 'doubt'; readonly id: NodeId }
  /** A later process of the member has responded to a call. */
  | { readonly kind: 'restart-seen'; readonly id: NodeId }
  /**
   * The cluster was formed, or the driver read its id from another source. Set once: a different id is refused
   * afterwards.
   */
  | { readonly kind: 'set-cluster-id'; readonly request: RequestId; readonly clusterId: string }
  /** Mark a dead member as `left`, and tell the other members. */
  | { readonly kind: 'forget'; readonly request: RequestId; readonly id: NodeId }
  /**
   * The process could not run for about this long. The core detects late wakes itself; a driver that measures the
   * event loop may report more. No member is suspected or declared dead until `inbound-drained`, or for
   * `stallGraceMs`.
   */
  | { readonly kind: 'loop-stalled'; readonly ms: number }
  /** The driver has delivered everything that was in the sockets when the stall ended. */
  | { readonly kind: 'inbound-drained' };

/** Output of the core. A driver performs the effects in order. */
export type SwimEffect =
  | { readonly kind: 'send-datagram'; readonly to: Address; readonly bytes: Uint8Array }
  /** Connect and send the frame. A failure is reported as `stream-closed`; the core keeps its own deadline. */
  | { readonly kind: 'open-stream'; readonly stream: StreamId; readonly to: Address; readonly bytes: Uint8Array }
  | { readonly kind: 'send-stream'; readonly stream: StreamId; readonly bytes: Uint8Array }
  /** Close the stream after everything sent before. Allowed for streams that are closed already. */
  | { readonly kind: 'close-stream'; readonly stream: StreamId }
  /** Emitted at intervals. If seeds are configured by name, look the names up again and send `seeds-resolved`. */
  | { readonly kind: 'resolve-seeds' }
  /**
   * Persist before the next start, whose generation must be higher. Emitted when the core had to raise its own
   * generation.
   */
  | { readonly kind: 'persist-generation'; readonly generation: number }
  /**
   * A peer reported the id of this node's cluster. From now on this node refuses every other id. Persist it for the
   * next start.
   */
  | { readonly kind: 'cluster-id-learned'; readonly clusterId: string }
  | MemberChange
  /**
   * No other member is alive in this node's view, though some were or seeds are configured. This node keeps trying
   * to reach them.
   */
  | { readonly kind: 'isolated' }
  | { readonly kind: 'rejoined' }
  /** Another member claimed that this node is suspect or dead, and this node refuted with a higher incarnation. */
  | {
      readonly kind: 'refuted';
      readonly incarnation: number;
      readonly by: NodeId | undefined;
      /** This process could not run for at least this long just before. */
      readonly stalledMs?: number;
    }
  /**
   * A newer process with this node's id answers at `address`. The core stops taking part. Either an operator
   * restarted the node elsewhere, or two nodes have the same id.
   */
  | { readonly kind: 'superseded'; readonly generation: number; readonly address: Address }
  | { readonly kind: 'health-changed'; readonly score: number }
  | {
      readonly kind: 'broadcast-received';
      readonly from: NodeId;
      readonly topic: string;
      readonly bytes: Uint8Array;
      readonly isCopy?: boolean;
    }
  | { readonly kind: 'message-received'; readonly from: NodeId; readonly bytes: Uint8Array; readonly reliable: boolean }
  | { readonly kind: 'probe-finished'; readonly member: NodeId; readonly outcome: ProbeOutcome; readonly rttMs: number }
  /** Input that was dropped as a whole. It is counted, never answered, and never causes an exception. */
  | { readonly kind: 'rejected'; readonly reason: Rejection; readonly from: Address }
  /** `isSeed`: one of the seeds is this node itself, under another spelling of its address. */
  | {
      readonly kind: 'join-finished';
      readonly request: RequestId;
      readonly contacted: readonly Address[];
      readonly failed: readonly FailedContact[];
      readonly isSeed?: boolean;
    }
  /**
   * `namesake` is the other process that uses this node's id. Undefined if none answered, or if no peer that was
   * asked knows one.
   */
  | {
      readonly kind: 'inquiry-finished';
      readonly request: RequestId;
      readonly namesake: IdConflict | undefined;
      readonly contacted: readonly Address[];
      readonly failed: readonly FailedContact[];
    }
  /**
   * `confirmed` is the number of peers that acknowledged. It is lower than configured if there are fewer peers or
   * the timeout expired.
   */
  | { readonly kind: 'leave-finished'; readonly request: RequestId; readonly confirmed: number }
  | { readonly kind: 'request-completed'; readonly request: RequestId }
  | {
      readonly kind: 'request-refused';
      readonly request: RequestId;
      readonly code: RefusalCode;
      readonly message: string;
    };

/**
 * Positive for streams that this node opened, counted from 1; negative for streams that other nodes opened, chosen
 * by the driver.
 */
export type StreamId = number;
/** Chosen by the driver to match an answer with its request. */
export type RequestId = number;
/** Why a request was refused. A refused request has no effect. */
export type RefusalCode = Extract<
  ErrorCode,
  | 'payload_too_large'
  | 'id_conflict'
  | 'overloaded'
  | 'unavailable'
  | 'invalid_argument'
  | 'not_ready'
  | 'deadline_exceeded'
  | 'shutting_down'
>;
/** A seed that did not answer. */
export interface FailedContact {
  readonly address: Address;
  readonly reason: string;
}
/** Another process that uses this node's id. */
export interface IdConflict<M = Metadata> {
  /** Where it answered. */
  readonly address: Address;
  readonly generation: number;
  /** What it publishes, if it has said so. */
  readonly metadata: M;
}
/** How a member answered a probe, or that it did not. */
export type ProbeOutcome = 'acked' | 'acked-by-relay' | 'acked-by-stream' | 'failed';

/**
 * One step from one view to the next. The new view has `version`, and contains `member` as given (or no longer, for
 * `member-forgotten`).
 *
 *     (unknown) --joined--> alive --suspect--> suspect --dead--> dead --forgotten--> (unknown)
 *                            |  ^                 |                |
 *                            |  +----recovered----+    joined <----+   (only with a higher identity)
 *                            +--left--> left
 */
export interface MemberChange {
  readonly kind: /** Now alive; previously unknown, dead or left. */
    | 'member-joined'
    /** Alive with a higher generation. This node had not seen the previous process dead. */
    | 'member-restarted'
    | 'member-suspect'
    /** The member refuted a suspicion. */
    | 'member-recovered'
    | 'member-dead'
    | 'member-left'
    /** Its address or metadata changed; its state did not. */
    | 'member-updated'
    | 'member-forgotten';
  readonly member: Member;
  readonly version: number;
}

/** Why input was dropped. */
export type Rejection =
  | 'too-short'
  | 'too-large'
  | 'not-swim'
  | 'other-version'
  | 'other-cluster'
  /** From another cluster that was formed under the same name. */
  | 'other-cluster-id'
  /** Not msgpack, truncated, with trailing bytes, nested too deeply, or of a type that the protocol does not use. */
  | 'malformed'
  /** A message with an invalid field. */
  | 'bad-message'
  /** A message kind that belongs on a stream arrived in a datagram, or the reverse. */
  | 'misplaced'
  /** Addressed to another member: the address was reused. */
  | 'misdirected'
  /** A generation or incarnation that is implausibly far ahead. */
  | 'implausible'
  /** A new member beyond `membersMax`, and no known member may be evicted for it. */
  | 'members-full'
  /** The answer would be larger than the request, and the sender has not proved that it owns its address. */
  | 'unproven'
  /** Received before joining or after leaving. */
  | 'not-joined';

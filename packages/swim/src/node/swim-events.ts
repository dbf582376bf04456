import type { NodeId } from '@engram/kernel';
import type { Address, MemberChange as CoreMemberChange } from '../core/index.js';
import type { SwimMember, SwimMembers } from './membership/member-view.js';
import type { RejectedEvent } from './transport/rejection-log.js';
import type { FailedSeed } from './membership/seeds.js';

type WithoutMember<Kind extends string> = Kind extends `member-${infer Type}` ? Type : never;

/**
 * A change of a member.
 *
 *     (unknown) --joined--> alive --suspect--> suspect --dead--> dead --forgotten--> (unknown)
 *                            |  ^                 |                |
 *                            |  +----recovered----+    joined <----+   (a new start of its process)
 *                            +--left--> left
 *
 * `restarted`: alive again after a restart, without having been seen dead. `updated`: a new address, new metadata,
 * or a change of `unreachable`. A member that left before this node came causes no event.
 */
export type MemberChangeType = WithoutMember<CoreMemberChange['kind']>;

/** One step of the view: a member and what changed. */
export interface MemberChange<M = Uint8Array> {
  readonly type: MemberChangeType;
  readonly member: SwimMember<M>;
  /** Version of the view after this change. Each change raises it by one, also one that causes no event. */
  readonly version: number;
}

/** Replaces the changes that the consumer was too slow to receive with the complete view. */
export interface Resync<M = Uint8Array> {
  readonly type: 'resync';
  /** This node itself, so that every item has a member. */
  readonly member: SwimMember<M>;
  readonly members: SwimMembers<M>;
  readonly version: number;
}

/** An item of `changes`: a single change, or the complete view for a consumer that fell behind. */
export type Change<M = Uint8Array> = MemberChange<M> | Resync<M>;

/** A broadcast of another member. */
export interface BroadcastEvent {
  readonly from: NodeId;
  readonly topic: string;
  readonly bytes: Uint8Array;
}

/** A message that another member sent to this node only. */
export interface MessageEvent {
  readonly from: NodeId;
  readonly bytes: Uint8Array;
  /** False for a single datagram, which the network may duplicate. */
  readonly reliable: boolean;
}

/** A protocol that gets nothing through between this node and a running member. */
export interface BlockedEvent {
  /** The first member that was found to be affected. */
  readonly member: NodeId;
  readonly protocols: readonly ('TCP' | 'UDP')[];
  /** The port that the member advertises. */
  readonly port: number;
  /** Says what to change. */
  readonly message: string;
}

/** The event types of `on`, with the argument of their listeners. */
export interface SwimEvents<M = Uint8Array> extends Record<MemberChangeType, MemberChange<M>> {
  /** Any change of a member. */
  change: MemberChange<M>;
  /** Another member reported the id of this node's cluster. Store it, and pass it to `createSwim` at the next start. */
  'cluster-id': { readonly clusterId: string };
  /** No other member is alive in this node's view. The node keeps trying to reach others. */
  isolated: object;
  rejoined: object;
  /** Another member considered this node suspect or dead, and this node refuted it. */
  refuted: {
    readonly incarnation: number;
    readonly by: NodeId | undefined;
    /**
     * Present if the event loop was blocked just before, for at least `ms`. `message` says what to change. Without a
     * listener, it becomes a warning of the process.
     */
    readonly stall?: { readonly ms: number; readonly message: string };
  };
  /** Once for each protocol, however many members it affects. Without a listener, it becomes a warning of the process. */
  blocked: BlockedEvent;
  /** A newer process uses this node's name. This node has stopped taking part, and can only be closed. */
  superseded: { readonly generation: number; readonly address: Address };
  /** How slow this node itself is: from 0 (healthy) to 8. Its timeouts grow with the score. */
  health: { readonly score: number };
  broadcast: BroadcastEvent;
  /** Broadcasts of `from` are lost to this node, for example because it was too far behind. Clear what they would have invalidated. */
  'broadcasts-missed': { readonly from: NodeId };
  message: MessageEvent;
  /** Input was dropped. At most one event per second for each reason. */
  rejected: RejectedEvent;
  /** A seed could not be resolved. The node tries again. */
  'seed-failed': FailedSeed;
  /** The generation could not be stored. After a restart the node may have to raise its generation again. */
  'generation-not-kept': { readonly generation: number; readonly error: unknown };
  /** A bug stopped this node, and it is closed. Thrown as an uncaught exception if there is no listener. */
  failed: { readonly error: Error };
}

/** The event types of `on`. */
export type SwimEventType = keyof SwimEvents;

/** All event types, so that `on` can refuse a misspelt one. */
export const swimEventTypes: Readonly<Record<SwimEventType, true>> = {
  joined: true,
  restarted: true,
  suspect: true,
  recovered: true,
  dead: true,
  left: true,
  updated: true,
  forgotten: true,
  change: true,
  broadcast: true,
  'broadcasts-missed': true,
  message: true,
  'cluster-id': true,
  isolated: true,
  rejoined: true,
  refuted: true,
  blocked: true,
  superseded: true,
  health: true,
  rejected: true,
  'seed-failed': true,
  'generation-not-kept': true,
  failed: true,
};

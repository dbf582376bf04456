import type { NodeId } from '@engram/kernel';
import type { VersionRange } from '@engram/kernel/internal/core';
import type { Address, Identity, MemberState } from '../membership/member.js';

/**
 * Messages between members. A packet is one datagram or one frame on a stream. It contains the sender and a list of
 * messages. Some examples, started by `a`:
 *
 *     probe        a -> ping(b) -> b -> ack -> a
 *     by relay     a -> ping-req(c, b) -> c -> ping(b) -> b -> ack -> c -> ack -> a
 *                  a -> ping-req(c, b) -> c -> ping(b) -> (nothing) ........ c -> nack -> a
 *     gossip       claims and broadcasts are piggybacked on all of these, and sent in packets of their own
 *     full sync    a => claim(a), sync-buckets => b => claim(b), sync-digest => a => claims, sync-wants => b
 *                  b => claims, sync-done => a
 *     metadata     a => metadata-pull => b => metadata => a
 *     message      a => message => b => received => a            (or one datagram, without an answer)
 *
 *     -> datagram      => frame on one stream
 */
export type WireMessage =
  /**
   * Names its target, so that a node that reuses the address does not answer for a failed member. `view` is the
   * fingerprint of all members that the sender knows. A receiver with another view starts a full sync soon, without
   * waiting for the next regular one. `view` is 0 in a ping that only checks whether the member is alive.
   */
  | { readonly kind: 'ping'; readonly seq: number; readonly target: NodeId; readonly view: number }
  /**
   * `unknownSender`: the receiver does not have the sender of the ping as alive, or knows a newer identity of it.
   * The sender should start a full sync.
   */
  | { readonly kind: 'ack'; readonly seq: number; readonly unknownSender: boolean }
  | { readonly kind: 'ping-req'; readonly seq: number; readonly relay: NodeId; readonly target: NodeId }
  /** The relay works, but got no answer from the target. */
  | { readonly kind: 'nack'; readonly seq: number }
  | Claim
  | BroadcastMessage
  /**
   * Names its target and the target's generation, so that a recorded message is useless to other members and after a
   * restart.
   */
  | { readonly kind: 'message'; readonly target: NodeId; readonly generation: number; readonly bytes: Uint8Array }
  | { readonly kind: 'received' }
  /** A fingerprint for each bucket of the sender's members; see `bucketCount`. */
  | { readonly kind: 'sync-buckets'; readonly fingerprints: readonly number[] }
  /** All members of the buckets that differ. `more` is true if some of those buckets did not fit. */
  | {
      readonly kind: 'sync-digest';
      readonly buckets: readonly number[];
      readonly entries: readonly DigestEntry[];
      readonly more: boolean;
    }
  | { readonly kind: 'sync-wants'; readonly ids: readonly NodeId[] }
  | { readonly kind: 'sync-done' }
  | { readonly kind: 'metadata-pull'; readonly generation: number; readonly version: number }
  | { readonly kind: 'metadata'; readonly generation: number; readonly version: number; readonly bytes: Uint8Array }
  /**
   * The full id of the sender's cluster; the header only has a hash of it. Sent in every frame, and by gossip for
   * members that do not know the id yet.
   */
  | { readonly kind: 'cluster-id'; readonly clusterId: string }
  /** Begins a kept connection; see `hello.ts`. For `isDisguised`, see `disguises.ts`. */
  | {
      readonly kind: 'opening';
      readonly purpose: OpeningPurpose;
      readonly target: NodeId;
      readonly token: number;
      readonly isDisguised: boolean;
    }
  /** Follows a ping, and asks its target to open a connection to the sender. */
  | { readonly kind: 'dial-back'; readonly isDisguised: boolean };

/** The position in this list is sent. */
export const openingPurposes = ['hello', 'callback', 'tunnel'] as const;
export type OpeningPurpose = (typeof openingPurposes)[number];
/** The token of a hello and of a tunnel's opening. */
export const openingToken = 0xca_11_ca_11;

/** What a peer tells about itself, from version 3 on. */
export interface Terms {
  readonly versions: VersionRange;
  /** The largest frame that it takes. */
  readonly streamBytesMax: number;
}

/** Length of the header of a packet. */
export const headerBytes = 11;

/** A statement about the state of a member, by the member itself or by another one. */
export interface Claim extends Identity {
  readonly kind: 'claim';
  readonly state: MemberState;
  readonly address: Address;
  /** The member that suspects it or declared it dead. Only different accusers confirm a suspicion. */
  readonly by: NodeId | undefined;
  /**
   * Seconds since the member died or left; 0 for other states. Without it, every node that receives a tombstone
   * would keep it for the full time again, and tombstones would never expire.
   */
  readonly ageS: number;
  /** Only with `alive`, and absent if the member has none. */
  readonly metadata: ClaimedMetadata | undefined;
}

/** Small metadata is included. For larger metadata there is only the hash, and the value is pulled from its owner. */
export interface ClaimedMetadata {
  readonly version: number;
  readonly bytesLength: number;
  readonly bytes: Uint8Array | undefined;
  readonly hash: Uint8Array | undefined;
}

/** A message for all members, identified by its origin and a random number. */
export interface BroadcastMessage {
  readonly kind: 'broadcast';
  readonly origin: NodeId;
  /** The random number: 64 bits in two halves. */
  readonly high: number;
  readonly low: number;
  readonly topic: string;
  readonly bytes: Uint8Array;
}

export interface DigestEntry extends Identity {
  readonly state: MemberState;
  readonly metadataVersion: number;
}

/** One datagram or one frame: the sender and its messages. */
export interface Packet {
  readonly from: Identity;
  readonly messages: readonly WireMessage[];
  /** In the first frame of a stream, and in each response to a frame that had terms. */
  readonly terms?: Terms;
}

/** How a packet arrived. Some messages are allowed on one channel only. */
export type Channel = 'datagram' | 'stream';

import type { Instant, NodeId, Wake } from '@engram/kernel';
import type {
  Accepted,
  ChangeRefusal,
  ClusterMap,
  LeaseReply,
  LeaseRequest,
  MapContent,
  RegisterState,
  Voter,
} from '@engram/placement';
import type { ControlMessage } from './control-codec.js';

/** The outcome of a request to the register. */
export type RegisterOutcome =
  | { readonly kind: 'completed'; readonly state: RegisterState<MapContent> }
  | { readonly kind: 'refused'; readonly refusal: ChangeRefusal<MapContent> }
  /** The requested content contradicts itself. Nobody was asked. */
  | { readonly kind: 'invalid'; readonly problem: string };

/** Called with the outcome, at most once. */
export type RegisterCallback = (outcome: RegisterOutcome, now: Instant) => void;

/** The messages between nodes that belong to the built-in coordinator. */
export type CoordinatorMessage = Extract<ControlMessage, { kind: 'register' | 'lease-request' | 'lease-reply' }>;

/**
 * Keeps the cluster map, and knows which nodes hold a lease. There are two of them: `BuiltInCoordinator`, in which nodes
 * of the cluster vote, and `ExternalCoordinator`, behind which there is an engine such as etcd. The rest of a node does
 * not know the difference.
 *
 * Two promises make a cluster safe, whoever keeps them:
 *
 * 1. The map changes only by compare-and-set, and a read returns the newest map that was chosen before the read began.
 * 2. A lease under a version of the map was requested before any later version was chosen that deposes somebody or changes the
 *    voters. It does not show that the map is the newest.
 */
export interface Coordinator {
  /** Number of requests that wait for an answer. */
  readonly pending: number;
  readonly nextWake: Instant | undefined;

  // The map.
  /** Whether there is anybody to ask for the map. */
  readonly canAsk: boolean;
  /** Whether this node may create the first map. */
  readonly mayFound: boolean;
  /** The version on the disk of a voter that has missed the last change. 0 if it never voted. */
  readonly staleVote?: number | undefined;
  /** True after `suspendVote`, until those voters have answered. */
  readonly withholdsVote?: boolean;
  /** The last vote of this node, where nodes vote. */
  readonly vote?: Accepted<MapContent> | undefined;
  /** Leaves the register for the one that a recovery has begun, where nodes vote. */
  replaceRegister?(vote: Accepted<MapContent>, now: Instant): void;
  /** Creates the first map, unless there is one. */
  found(content: MapContent, then: (now: Instant) => void, now: Instant): void;
  /**
   * Reads the newest map.
   *
   * @param patientMs how long a change that is half done is left to the node that makes it
   * @param settles whether a voter change is completed that is chosen and not settled, and a stale vote is renewed
   */
  read(
    then: RegisterCallback,
    now: Instant,
    options?: { readonly patientMs?: number; readonly settles?: boolean },
  ): void;
  change(
    expectedVersion: number,
    content: MapContent,
    voters: readonly Voter[] | undefined,
    then: RegisterCallback,
    now: Instant,
  ): void;
  /** This node has applied a state that is known to be chosen. */
  learned(state: RegisterState<MapContent>, now: Instant): void;
  /** A state that this node knows itself, if another node names the same one. */
  acceptedAs(state: RegisterState<MapContent>): RegisterState<MapContent> | undefined;
  /** Another node has named the voters, while this node knows none. */
  heardRumour(state: RegisterState<MapContent>): void;
  /** The disk of this node has gone back in time. Returns the voters whose answers it needs before it votes again. */
  suspendVote?(now: Instant): readonly NodeId[];

  // The leases.
  /** Sends the request of a lease holder or a failover. */
  askLease(to: Voter, request: LeaseRequest, now: Instant): void;
  /** This node requests no lease any more. */
  release(now: Instant): void;
  /** Whether a node wants no lease, and so must not be primary. */
  declines(node: NodeId): boolean;
  /** How long a node has had no lease, as far as this node can tell. */
  withoutLeaseForMs(node: NodeId, now: Instant): number;
  /** When the last lease of a node has expired; undefined if that is not known. */
  lastUntil(node: NodeId): Instant | undefined;
  /** A node seems to have failed. */
  doubt(node: NodeId, now: Instant): void;

  // Events.
  received(from: NodeId, message: CoordinatorMessage, now: Instant): void;
  wake(event: Wake, now: Instant): void;
  persisted(now: Instant): void;
  /** Returns whether this node has lost its vote by that. */
  persistFailed(now: Instant): boolean;
}

/** What every coordinator needs from the cluster node. */
export interface CoordinatorPorts {
  /** Replaces the stored vote. Answered by `persisted` or `persistFailed`. One at a time. */
  persist(bytes: Uint8Array): void;
  leaseAnswered(from: Voter, reply: LeaseReply, now: Instant): void;
  /** Another node has sent an impossible claim. */
  distrusted(from: NodeId, claim: string, now: Instant): void;
}

/**
 * Stands for the external engine where the map names its voters: a grant of this voter is a majority. No disk of a node has
 * this id, because those are drawn at random.
 */
export const externalVoter: Voter = { id: 'external' as NodeId, storageId: 'external' };

/** Whether the map is kept by an external engine, so that no node votes. */
export function isKeptOutside({ voters }: Pick<ClusterMap, 'voters'>): boolean {
  return voters.length === 1 && voters[0]?.storageId === externalVoter.storageId;
}

/** The nodes that maintain the map, the first live one as controller: the voters, or every node if no node votes. */
export function caretakersOf(map: Pick<ClusterMap, 'voters' | 'roster'>): readonly NodeId[] {
  return (isKeptOutside(map) ? map.roster : map.voters).map(({ id }) => id);
}

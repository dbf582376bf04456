/**
 * Connects SWIM, formation and replication: the members that SWIM sees form a cluster, and the node replicates once it
 * belongs to one.
 *
 * ```text
 * SWIM --live members--> formation --cluster id--> SWIM metadata, replication
 *  └────live members---> replication
 * ```
 */
import {
  after,
  EngramError,
  parseClusterId,
  type Clock,
  type ClusterId,
  type Log,
  type NodeId,
  type Random,
} from '@engram/kernel';
import { backgroundClock } from '@engram/kernel/internal/node';
import type { SwimMember, SwimNode } from '@engram/swim';
import type { FormationRecord, JoinedHow } from '../../core/formation-messages.js';
import type { FormationStatus } from '../../core/formation.js';
import type { SeenNode } from '../../core/cluster-messages.js';
import type { ClusterDriver } from '../cluster-driver.js';
import { replicationFailureOf } from '../replication-failure.js';
import { FormationDriver, type Initialized } from './formation-driver.js';
import { incompatibleReason, incompatibleRelease, type IncompatibleNode } from './incompatible-release.js';
import { nodeInfoOf, type MemberMetadata, type NodeCondition, type NodeServices } from './member-metadata.js';
import type { PlacementView } from '../admin/placement-view.js';
import type { FormationFile } from '../storage/formation-file.js';

/** The parts of a node that `ClusterMembership` connects, and the callbacks that report changes. */
export interface ClusterMembershipOptions {
  readonly swim: SwimNode<MemberMetadata>;
  readonly driver: Pick<
    ClusterDriver,
    | 'card'
    | 'checkMayFound'
    | 'hearMap'
    | 'isInMinorityMode'
    | 'joinCluster'
    | 'members'
    | 'newestFormat'
    | 'setAddresses'
  > &
    Pick<PlacementView, 'lackOfRoom'>;
  readonly file: FormationFile;
  /** The content of the file. */
  readonly record: FormationRecord;
  /** Number of nodes that form a new cluster by themselves. @default none: somebody calls `initialize` on one node */
  readonly expect?: number | undefined;
  /** Whether the node has data from before it belonged to a cluster. */
  readonly hasData: boolean;
  readonly random: Random;
  /** @default the machine's */
  readonly clock?: Clock | undefined;
  /** Ids of the keys that this node accepts, the one that it uses first. @default not published */
  readonly keyIds?: (() => readonly string[]) | undefined;
  /** What this node publishes about its faults. @default nothing @internal */
  readonly condition?: () => NodeCondition;
  /** False while the node must not propose a new cluster. @default always true @internal */
  readonly mayForm?: () => boolean;
  readonly log: MembershipErrors;
  /** Called when the node belongs to a cluster. */
  readonly onJoined: (clusterId: ClusterId, how: JoinedHow) => void;
  /** Called with all other members, at most once per turn of the event loop after they have changed. */
  readonly onMembers?: (members: readonly SwimMember<MemberMetadata>[]) => void;
}

/** `error` receives the reason why this node takes no part in the cluster, as in `failure`. */
export type MembershipErrors = Pick<Log, 'warn' | 'error'>;

const fullDiskPauseMs = 1_000;

/** Forms or joins a cluster with the members that SWIM sees, then starts replication and keeps it informed of them. */
export class ClusterMembership {
  /** Whether this node has begun a permanent leave. The next `publish` announces it. @internal */
  isRetiring = false;
  /** What `publish` says of the last recovery. @internal */
  era: number | undefined;
  readonly #options: ClusterMembershipOptions;
  readonly #swim: SwimNode<MemberMetadata>;
  readonly #clock: Clock;
  readonly #formation: FormationDriver;
  /** The other members, as replication was last told. */
  #met: ReadonlyMap<NodeId, SwimMember<MemberMetadata>> = new Map();
  #incompatible: readonly IncompatibleNode[] = [];
  #services: NodeServices | undefined;
  #failure: string | undefined;
  #lackOfRoom: string | undefined;
  #needsRestart = false;
  #isClosed = false;
  /** Whether the next turn of the event loop passes the members on. */
  #isMeeting = false;

  constructor(options: ClusterMembershipOptions) {
    const { swim, driver, file, record, expect, hasData, random, clock } = options;
    this.#options = options;
    this.#swim = swim;
    this.#clock = clock ?? backgroundClock;
    this.#formation = new FormationDriver(
      {
        file,
        clock,
        hearMap: (clusterId) => driver.hearMap(clusterId),
        send: (to, bytes) => swim.send(to, bytes),
        onJoined: (clusterId, how, founded) => this.#joined(clusterId, how, founded),
      },
      random,
      { self: swim.name as NodeId, record, hasData, ...(expect !== undefined && { expect }) },
    );
    swim.on('change', () => this.#meetSoon());
    swim.on('cluster-id', ({ clusterId }) => this.#formation.learned(parseClusterId(clusterId)));
    swim.on('message', ({ from, bytes }) => void this.#formation.received(from, bytes));
    swim.on('superseded', ({ generation, address }) => {
      this.#failure = `another process runs as ${swim.name} at ${address}, started ${startedAt(generation)}, so this one takes no part in the cluster; stop one of them and give each node its own node.id`;
      options.log.error({ epoch: generation, address }, this.#failure);
    });
    swim.on('failed', ({ error }) => {
      this.#failure = 'membership stopped because of a bug, so other nodes consider this one dead; restart the node';
      this.#needsRestart = true;
      options.log.error({ err: error }, this.#failure);
    });
  }

  /** Why this node takes no part in the cluster. Undefined while it does. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Why replication has not started, while that only takes room on the disk. @internal */
  get lackOfRoom(): string | undefined {
    return this.#lackOfRoom;
  }

  /** False for a node whose id another process has: with each restart, they would take it from each other. @internal */
  get needsRestart(): boolean {
    return this.#needsRestart;
  }

  /** The other members, each with the last metadata of its process. @internal */
  get met(): ReadonlyMap<NodeId, SwimMember<MemberMetadata>> {
    return this.#met;
  }

  /** Names the running members that this node refuses because of their release. Undefined without any. @internal */
  get refusal(): string | undefined {
    return this.#incompatible.length > 0 ? incompatibleReason(this.#incompatible) : undefined;
  }

  /** Whether a member is one of those. @internal */
  refuses(name: string): boolean {
    return this.#incompatible.some(({ id }) => id === name);
  }

  /** Which cluster the node belongs to, or what it waits for until it belongs to one. */
  formation(): FormationStatus {
    return this.#formation.status();
  }

  /** Forms a cluster with this node as its first member. */
  async initialize(): Promise<Initialized> {
    if (this.formation().state === 'forming') await this.#options.driver.checkMayFound();
    return this.#formation.initialize();
  }

  /** Starts replication if the node belongs to a cluster already, and publishes where other nodes reach it. */
  async announce(services: NodeServices): Promise<void> {
    this.setServices(services);
    const { clusterId } = this.formation();
    if (clusterId !== undefined) await this.#replicate(clusterId, this.#formation.founded);
    await this.publish();
  }

  /** The next `publish` announces them. */
  setServices(services: NodeServices): void {
    this.#services = services;
    const { http, grpc } = services;
    this.#options.driver.setAddresses({ ...(http !== undefined && { http }), grpc });
  }

  /** The members that are alive or suspect, this one included. Unlike those of SWIM, they keep their metadata during a pull. */
  get reachable(): SwimMember<MemberMetadata>[] {
    return this.#swim.members.reachable.map((member) => withLastMetadata(member, this.#met.get(member.name)));
  }

  /** Passes the members to formation and replication. */
  meet(): void {
    const others = this.#swim.members.all.filter(({ name }) => name !== this.#swim.name);
    this.#met = new Map(others.map((member) => [member.name, withLastMetadata(member, this.#met.get(member.name))]));
    this.#reportIncompatible();
    this.#options.driver.members([...this.#met.values()].map((member) => this.#seen(member)));
    this.#options.onMembers?.(others);
    // Formation sees refused nodes too. This node must not found a second cluster beside theirs.
    const peers = others.filter(({ state }) => state === 'alive');
    if (this.#options.mayForm?.() === false && peers.every(({ metadata }) => metadata?.clusterId === undefined)) return;
    this.#formation.peers(
      peers.map(({ name, metadata }) => ({
        id: name,
        ...(metadata?.clusterId !== undefined && { clusterId: metadata.clusterId }),
        ...(metadata?.expect !== undefined && { expect: metadata.expect }),
      })),
    );
  }

  /** Stops formation. The SWIM node is closed by its owner. */
  close(): void {
    // `onMembers` must receive the last changes, too.
    if (this.#isMeeting) this.meet();
    this.#isClosed = true;
    this.#formation.stop();
  }

  /** Tells the other nodes the addresses and the state of this one. */
  async publish(): Promise<void> {
    if (this.#services === undefined) return;
    const { expect, hasData, driver, keyIds } = this.#options;
    const { clusterId } = this.formation();
    const { storageId, zone, rack } = driver.card;
    await this.#swim.setMetadata({
      ...this.#services,
      // Without a storage id the node is given no replicas. A node with data of its own stays out until it joins a
      // cluster.
      ...((clusterId !== undefined || !hasData) && { storageId }),
      ...(zone !== '' && { zone }),
      ...(rack !== '' && { rack }),
      ...(driver.isInMinorityMode && { minorityMode: true }),
      ...(driver.lackOfRoom && { lackOfRoom: driver.lackOfRoom }),
      ...this.#options.condition?.(),
      ...(this.era !== undefined && { era: this.era }),
      ...(this.isRetiring && { retiring: true }),
      ...(keyIds && { keyIds: keyIds() }),
      ...(driver.newestFormat > 1 && { newestFormat: driver.newestFormat }),
      ...(clusterId !== undefined ? { clusterId } : expect !== undefined && { expect }),
    });
  }

  #seen(member: SwimMember<MemberMetadata>): SeenNode {
    const { name: id, state, metadata, generation } = member;
    const known = {
      id,
      generation,
      ...(state === 'left' && { hasLeft: true }),
      ...(metadata && { newestFormat: metadata.newestFormat ?? 1 }),
    };
    const release = state === 'left' ? undefined : tooOldReleaseOf(member);
    // To replication, a refused node is one that is cut off.
    if (release !== undefined) return { ...known, alive: false, refusal: incompatibleReason([{ id, release }]) };
    const card = metadata && nodeInfoOf(id, metadata);
    return {
      ...known,
      alive: isRunning(member),
      ...(state === 'suspect' && { suspect: true }),
      ...(card && { card }),
      ...(metadata?.syncMs !== undefined && { syncMs: metadata.syncMs }),
      ...(metadata?.slowDisk && { hasSlowDisk: true }),
      ...(metadata?.retiring && { isRetiring: true }),
      ...(metadata?.lackOfRoom && { lackOfRoom: metadata.lackOfRoom }),
    };
  }

  #reportIncompatible(): void {
    const { log } = this.#options;
    const reported = new Set(this.#incompatible.map(({ id }) => id));
    this.#incompatible = [...this.#met.values()].filter(isRunning).flatMap((member) => {
      const release = tooOldReleaseOf(member);
      return release === undefined ? [] : [{ id: member.name, release }];
    });
    for (const node of this.#incompatible)
      if (!reported.has(node.id)) log.error({ peer: node.id }, incompatibleReason([node]));
  }

  /**
   * Starts replication. On a full disk, or without file descriptors, the start is retried. Any other failure needs an operator.
   */
  async #replicate(clusterId: ClusterId, founded: boolean, how?: JoinedHow): Promise<void> {
    if (this.#isClosed) return;
    try {
      await this.#options.driver.joinCluster(clusterId, founded, how);
      this.#lackOfRoom = undefined;
    } catch (error) {
      const reason = `this node cannot take part in replication: ${(error as Error).message}`;
      const isPassing = error instanceof EngramError && (error.code === 'disk_full' || error.code === 'overloaded');
      if (!isPassing || this.#lackOfRoom === undefined) this.#options.log.error({ clusterId, err: error }, reason);
      this.#lackOfRoom = isPassing ? reason : undefined;
      if (isPassing) {
        after(this.#clock, fullDiskPauseMs, () => void this.#replicate(clusterId, founded, how));
        return;
      }
      this.#failure = reason;
      this.#needsRestart ||= replicationFailureOf(error).needsRestart;
    }
  }

  #joined(clusterId: ClusterId, how: JoinedHow, founded: boolean): void {
    const { log, onJoined } = this.#options;
    void this.#replicate(clusterId, founded, how);
    this.#swim
      .setClusterId(clusterId)
      .then(
        () => this.publish(),
        (error: unknown) => {
          this.#failure = `this node agreed to belong to cluster ${clusterId}, but took part in another one; restart it`;
          this.#needsRestart = true;
          log.error({ clusterId, err: error }, this.#failure);
        },
      )
      .catch((error: unknown) => log.warn({ err: error }, 'could not publish which cluster this node belongs to'));
    onJoined(clusterId, how);
  }

  /**
   * Many members change at once when many nodes start, or when an attacker invents nodes. Passing on all members
   * after each change would block this node.
   */
  #meetSoon(): void {
    if (this.#isMeeting) return;
    this.#isMeeting = true;
    after(this.#clock, 0, () => {
      this.#isMeeting = false;
      if (!this.#isClosed) this.meet();
    });
  }
}

/** A suspect may still refute the suspicion. Failover also waits until its lease has expired. */
function isRunning({ state }: SwimMember<MemberMetadata>): boolean {
  return state === 'alive' || state === 'suspect';
}

function tooOldReleaseOf({ metadata }: SwimMember<MemberMetadata>): string | undefined {
  return metadata && incompatibleRelease(metadata.version);
}

/** SWIM has no metadata of a member while it pulls a new version. Until then, what the same process published before holds. */
function withLastMetadata(
  member: SwimMember<MemberMetadata>,
  before: SwimMember<MemberMetadata> | undefined,
): SwimMember<MemberMetadata> {
  return member.metadata === undefined && before?.generation === member.generation
    ? { ...member, metadata: before.metadata }
    : member;
}

/** A generation is the Unix time of a start in seconds, unless the clock was set back since an earlier start. */
export function startedAt(generation: number): string {
  const at = new Date(generation * 1_000);
  return Number.isNaN(at.getTime()) ? `in generation ${generation}` : `at ${at.toISOString().replace('.000Z', 'Z')}`;
}

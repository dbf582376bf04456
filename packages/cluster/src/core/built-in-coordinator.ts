import type { Instant, NodeId, Random, Wake } from '@engram/kernel';
import {
  LeaseGranter,
  type Accepted,
  type AcceptorState,
  type LeaseOptions,
  type LeaseRequest,
  type MapContent,
  type RegisterState,
  type Voter,
} from '@engram/placement';
import type { ControlMessage } from './control-codec.js';
import type { Coordinator, CoordinatorMessage, CoordinatorPorts, RegisterCallback } from './coordinator.js';
import { endsLeases } from './ends-leases.js';
import { RegisterParticipant } from './register-participant.js';

/** What the built-in coordinator needs from the cluster node. */
export interface BuiltInCoordinatorPorts extends CoordinatorPorts {
  send(to: NodeId, message: ControlMessage): void;
  /** Whether this node knows a node with this id and this disk. */
  knows(voter: Voter): boolean;
  isRunning(node: NodeId): boolean | undefined;
  members(): readonly Voter[];
  isDiskFull(): boolean;
  /** A node requests a lease under that version of the map. */
  heardOfVersion(from: NodeId, version: number, now: Instant): void;
}

/** What a node with the built-in coordinator reads from its disk at the start. */
export interface BuiltInCoordinatorStart {
  readonly now: Instant;
  readonly self: Voter;
  readonly acceptor: AcceptorState<MapContent> | undefined;
  /** True only if no lease was ever granted from this disk. */
  readonly fresh: boolean;
  /** If this node creates the first map, its version is above this number. @default 0 */
  readonly tokensAbove?: number | undefined;
}

/** The coordinator in which nodes of the cluster vote: a register for the map, and leases that a majority grants. */
export class BuiltInCoordinator implements Coordinator {
  readonly #self: Voter;
  readonly #ports: BuiltInCoordinatorPorts;
  readonly #register: RegisterParticipant;
  readonly #granter: LeaseGranter;
  readonly #hasVoted: boolean;
  readonly #firstVersion: number;
  #chosen: RegisterState<MapContent> | undefined;

  constructor(start: BuiltInCoordinatorStart, lease: LeaseOptions, random: Random, ports: BuiltInCoordinatorPorts) {
    const { now, self, acceptor, fresh } = start;
    this.#self = self;
    this.#ports = ports;
    this.#firstVersion = (start.tokensAbove ?? 0) + 1;
    this.#hasVoted = acceptor !== undefined;
    this.#register = new RegisterParticipant(
      self.id,
      self.storageId,
      acceptor,
      random,
      {
        send: (to, message) => ports.send(to, { kind: 'register', message }),
        persist: (bytes) => ports.persist(bytes),
        accepted: (version) => this.#accepted(version, now),
        lowestAcceptable: (at) => this.#granter.lowestAcceptable(at),
        knows: (voter) => ports.knows(voter),
        isRunning: (node) => ports.isRunning(node),
        members: () => ports.members(),
        isDiskFull: () => ports.isDiskFull(),
        distrusted: (from, claim, at) => ports.distrusted(from, claim, at),
      },
      !fresh,
    );
    this.#granter = new LeaseGranter({ now, mapEpoch: this.#register.acceptedVersion, fresh }, lease);
  }

  get pending(): number {
    return this.#register.pending;
  }
  get nextWake(): Instant | undefined {
    return this.#register.nextWake;
  }

  get canAsk(): boolean {
    return this.#register.knowsVoters;
  }
  get mayFound(): boolean {
    return !this.#hasVoted && this.#register.acceptedVersion === 0;
  }
  get withholdsVote(): boolean {
    return this.#register.check?.isDisproved === true;
  }
  get staleVote(): number | undefined {
    return this.#register.staleVote;
  }
  get vote(): Accepted<MapContent> | undefined {
    return this.#register.vote;
  }
  replaceRegister(vote: Accepted<MapContent>, now: Instant): void {
    this.#register.replace(vote, now);
  }
  suspendVote(now: Instant): readonly NodeId[] {
    return this.#register.check?.disprove(now) ?? [];
  }
  found(content: MapContent, then: (now: Instant) => void): void {
    if (!this.#register.isFounding) this.#register.found(content, then, this.#firstVersion);
  }
  read(
    then: RegisterCallback,
    now: Instant,
    options: { readonly patientMs?: number; readonly settles?: boolean } = {},
  ): void {
    this.#register.read(then, now, options);
  }
  change(
    expectedVersion: number,
    content: MapContent,
    voters: readonly Voter[] | undefined,
    then: RegisterCallback,
    now: Instant,
  ): void {
    this.#register.change(expectedVersion, content, voters, then, now);
  }
  learned(state: RegisterState<MapContent>, now: Instant): void {
    this.#register.learnChosen(state, now);
    const keepsLeases = !endsLeases(this.#chosen, state);
    this.#chosen = state;
    void this.#granter.handle({ kind: 'map-chosen', mapEpoch: state.version, keepsLeases }, now);
  }
  acceptedAs(state: RegisterState<MapContent>): RegisterState<MapContent> | undefined {
    return this.#register.acceptedAs(state);
  }
  heardRumour(state: RegisterState<MapContent>): void {
    this.#register.heardRumour(state);
  }

  askLease(to: Voter, request: LeaseRequest, now: Instant): void {
    if (to.id !== this.#self.id) return this.#ports.send(to.id, { kind: 'lease-request', request });
    this.#answerLease(to.id, request, now);
  }
  /** The voters notice that no further request arrives. */
  release(): void {
    return undefined;
  }
  declines(node: NodeId): boolean {
    return this.#granter.declines(node);
  }
  withoutLeaseForMs(node: NodeId, now: Instant): number {
    return this.#granter.withoutLeaseForMs(node, now);
  }
  lastUntil(node: NodeId): Instant | undefined {
    return this.#granter.lastUntil(node);
  }
  /** A voter has granted the leases itself, so it need not ask. */
  doubt(): void {
    return undefined;
  }

  received(from: NodeId, message: CoordinatorMessage, now: Instant): void {
    switch (message.kind) {
      case 'register':
        return this.#register.received(from, message.message, now);
      case 'lease-request': {
        const { request } = message;
        if (request.kind === 'renew') this.#ports.heardOfVersion(from, request.mapEpoch, now);
        return this.#answerLease(from, request, now);
      }
      case 'lease-reply':
        return this.#ports.leaseAnswered({ id: from, storageId: message.storageId }, message.reply, now);
    }
  }
  wake(event: Wake, now: Instant): void {
    this.#register.wake(event, now);
  }
  persisted(now: Instant): void {
    this.#register.persisted(now);
  }
  persistFailed(now: Instant): boolean {
    this.#register.persistFailed(now);
    return true;
  }

  #accepted(version: number, now: Instant): void {
    const state = this.#register.vote?.state;
    const keepsLeases = state !== undefined && !endsLeases(this.#chosen, state);
    const storedEpoch = this.#register.assuredVersion;
    void this.#granter.handle({ kind: 'map-accepted', mapEpoch: version, keepsLeases, storedEpoch }, now);
  }

  #answerLease(from: NodeId, request: LeaseRequest, now: Instant): void {
    const { check } = this.#register;
    if (request.kind === 'renew' && check?.isHolding)
      return check.hold(from, 'lease', (at) => this.#answerLease(from, request, at), now);
    for (const { reply } of this.#granter.handle({ kind: 'request-received', from, request }, now))
      if (from === this.#self.id) this.#ports.leaseAnswered(this.#self, reply, now);
      else this.#ports.send(from, { kind: 'lease-reply', storageId: this.#self.storageId, reply });
  }
}

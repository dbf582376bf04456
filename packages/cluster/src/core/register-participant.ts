import { msBetween, unreachable, type Instant, type NodeId, type Random, type Wake } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import {
  Acceptor,
  initialState,
  Proposer,
  type Accepted,
  type AcceptorEffect,
  type AcceptorState,
  type Ballot,
  type KnownVoters,
  type MapContent,
  type ProposerEffect,
  type RegisterState,
  type Voter,
} from '@engram/placement';
import {
  compareBallots,
  decodeAcceptorState,
  encodeAcceptorState,
  isMajority,
  mapProblem,
  type RegisterMessage,
  voterKey,
} from '@engram/placement/internal/core';
import { cachedMapCodec } from './cached-map-codec.js';
import type { RegisterOutcome } from './coordinator.js';
import { PrepareQueue, type VoteRequest } from './prepare-queue.js';
import { RegisterTimeout } from './register-timeout.js';
import { queryRound, VoteCheck } from './vote-check.js';

/** A change that opens an epoch goes before those that have waited less than this, because writes may be held until it is chosen. */
const epochHeadStartMs = 2_000;

/** What the participant needs from the cluster node. Messages to this node itself are delivered internally. */
export interface RegisterPorts {
  send(to: NodeId, message: RegisterMessage<MapContent>): void;
  persist(bytes: Uint8Array): void;
  /** Called before any other node learns that this node has accepted the version. */
  accepted(version: number): void;
  /** Proposals of lower versions get no answer, so that a restart cannot take back what this voter has said about leases. */
  lowestAcceptable(now: Instant): number;
  /** Whether this node knows a node with this id and this disk. */
  knows(voter: Voter): boolean;
  isRunning(node: NodeId): boolean | undefined;
  members(): readonly Voter[];
  isDiskFull(): boolean;
  /** Another node has sent an impossible claim. */
  distrusted(from: NodeId, claim: string, now: Instant): void;
}

/**
 * This node's part in the register: its vote, if it is a voter, and the proposers that read and change the map. The
 * callback of a request is called at most once.
 */
export class RegisterParticipant {
  readonly #self: NodeId;
  readonly #storageId: string;
  readonly #random: Random;
  readonly #ports: RegisterPorts;
  #acceptor: Acceptor<MapContent>;
  /**
   * Reads have their own proposer. Behind a change that waits for its turn, a node would not learn the new maps, and would
   * lose its lease. Nor does a change wait behind a patient read.
   */
  #proposers: readonly [reader: Proposer<MapContent>, writer: Proposer<MapContent>] | undefined;
  readonly #readTimeout = new RegisterTimeout();
  readonly #changeTimeout = new RegisterTimeout();
  readonly #prepares = new PrepareQueue();
  #nextRequest = 1;
  readonly #waiting = new Map<number, (outcome: RegisterOutcome, now: Instant) => void>();
  /** The first state of a register, while it is being written to disk. */
  #founding: { readonly state: AcceptorState<MapContent>; readonly then: (now: Instant) => void } | undefined;
  /** Messages to this node itself, in order. */
  readonly #local: RegisterMessage<MapContent>[] = [];
  /** The newest chosen state, if this node is one of its voters. */
  #toStore: RegisterState<MapContent> | undefined;
  /** The accepted state in the last write that was begun, and in the last one that was completed. */
  #written: RegisterState<MapContent> | undefined;
  #durable: RegisterState<MapContent> | undefined;
  #chosenTable: MapContent['table'] = [];
  #hasLostVote = false;
  #isWriting = false;
  #isReplaced = false;
  #check: VoteCheck | undefined;

  constructor(
    self: NodeId,
    storageId: string,
    stored: AcceptorState<MapContent> | undefined,
    random: Random,
    ports: RegisterPorts,
    hasRestarted = false,
  ) {
    this.#self = self;
    this.#storageId = storageId;
    this.#random = random;
    this.#ports = ports;
    this.#acceptor = new Acceptor(storageId, stored);
    const state = stored?.accepted?.state;
    this.#durable = state;
    if (state) this.learnVoters(state);
    if (stored?.accepted || hasRestarted)
      this.#check = new VoteCheck({ id: self, storageId }, stored?.accepted, {
        members: () => ports.members(),
        send: (to, request) => ports.send(to, { to: 'acceptor', request }),
        isRunning: (node) => ports.isRunning(node),
        mayAdopt: (vote) => this.#mayAdopt(vote.state),
        adopt: (vote, promised, now) => this.#adopt(vote, promised, now),
      });
  }

  /** The check of the vote that this node has found on its disk. */
  get check(): Pick<VoteCheck, 'isHolding' | 'isDisproved' | 'hold' | 'disprove'> | undefined {
    return this.#check;
  }

  /** The version of the state that this node last accepted as a voter. It need not be chosen. */
  get acceptedVersion(): number {
    return this.#acceptor.accepted?.state.version ?? 0;
  }
  get storedVersion(): number {
    return this.#durable?.version ?? 0;
  }
  /** The lowest version that a restart could find on the disk. */
  get assuredVersion(): number {
    return Math.min(this.storedVersion, this.#written?.version ?? Infinity, this.acceptedVersion);
  }
  /** The version on the disk, if this voter has yet to store the chosen state. 0 if it never voted. */
  get staleVote(): number | undefined {
    return this.#isStale(this.#durable) ? this.storedVersion : undefined;
  }
  /**
   * The state that this node has accepted as a voter, if another node names the same one. The returned content is
   * this node's own, so the other node cannot have altered it.
   */
  acceptedAs({
    version,
    changeId: change,
    previousVoters,
  }: RegisterState<MapContent>): RegisterState<MapContent> | undefined {
    const state = this.#acceptor.accepted?.state;
    return state?.version === version &&
      state.changeId === change &&
      (state.previousVoters === undefined) === (previousVoters === undefined)
      ? state
      : undefined;
  }
  /**
   * Whether this node knows any voters to ask. A vote that it has just given does not count: the proposer of that
   * vote already knows the voters.
   */
  get knowsVoters(): boolean {
    return this.#proposers !== undefined;
  }
  get pending(): number {
    return this.#waiting.size;
  }
  get nextWake(): Instant | undefined {
    const proposesAt = earlier(this.#proposers?.[0].nextWake(), this.#proposers?.[1].nextWake());
    return earlier(proposesAt, earlier(this.#check?.nextWake, this.#prepares.nextWake));
  }

  /** Creates a register, with this node as its only voter at first. */
  found(content: MapContent, then: (now: Instant) => void, version = 1): void {
    assert(this.#acceptor.accepted === undefined && !this.#founding, 'a register is created once');
    this.#check = undefined;
    const { ballot, state: first } = initialState(content, [{ id: this.#self, storageId: this.#storageId }]).accepted!;
    const state = { promised: ballot, accepted: { ballot, state: version === 1 ? first : { ...first, version } } };
    this.#founding = { state, then };
    this.#persist(state);
  }

  /** The last vote of this node. */
  get vote(): Accepted<MapContent> | undefined {
    return this.#acceptor.accepted;
  }

  /** Leaves the register for the one that a recovery has begun. `vote` shows the new vote once it is durable. */
  replace(accepted: Accepted<MapContent>, now: Instant): void {
    const { promised } = this.#acceptor;
    const state = { promised: compareBallots(promised, accepted.ballot) > 0 ? promised : accepted.ballot, accepted };
    this.#isReplaced = true;
    this.#check = undefined;
    this.#founding = { state, then: () => undefined };
    this.#toStore = undefined;
    this.#proposers = this.#newProposers(accepted.state);
    if (!this.#isWriting) this.#persist(state);
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const then of waiting) then({ kind: 'refused', refusal: { kind: 'indeterminate', current: undefined } }, now);
  }

  get isFounding(): boolean {
    return this.#founding !== undefined;
  }

  /** Records that this state is known to be chosen. */
  learnChosen(state: RegisterState<MapContent>, now: Instant): void {
    this.#acceptor.handle({ kind: 'chosen', version: state.version }, now);
    const isVoter = state.voters.some(({ id, storageId }) => id === this.#self && storageId === this.#storageId);
    this.#toStore = isVoter ? state : undefined;
    this.#chosenTable = state.value.table;
    if (!isVoter && !state.previousVoters) this.#check = undefined;
    this.learnVoters(state);
    const [reader, writer] = this.#known();
    const voted = this.acceptedAs(state) && this.#acceptor.accepted;
    const round = Math.max(reader.chosenRound, voted?.ballot.round ?? 0);
    for (const proposer of [reader, writer]) proposer.handle({ kind: 'chosen', state, round }, now);
  }

  /** Updates the voters that the proposers ask. */
  learnVoters({ voters, previousVoters, votersVersion }: RegisterState<MapContent>): void {
    this.#proposers ??= this.#newProposers({ voters, previousVoters, votersVersion });
    for (const proposer of this.#proposers)
      proposer.handle({ kind: 'voters-learned', voters, votersVersion }, 0 as Instant);
  }

  /** Uses the voters that another node has named, which may be wrong. */
  heardRumour({ voters }: RegisterState<MapContent>): void {
    this.#proposers ??= this.#newProposers({ voters: [], previousVoters: undefined, votersVersion: 0 });
    this.#proposers[0].handle({ kind: 'voters-rumoured', voters }, 0 as Instant);
  }

  /**
   * @param patientMs how long a change that is half done is left to its proposer
   * @param settles whether a voter change is completed that is chosen and not settled, and a stale vote is renewed
   */
  read(
    then: (outcome: RegisterOutcome, now: Instant) => void,
    now: Instant,
    { patientMs = 0, settles = false }: { readonly patientMs?: number; readonly settles?: boolean } = {},
  ): void {
    const [proposer] = this.#known();
    const request = this.#await(proposer, this.#readTimeout, then, now);
    const repeatsAbove =
      settles && this.#isStale(this.#acceptor.accepted?.state) ? this.#acceptor.promised.round : undefined;
    this.#propose(proposer.handle({ kind: 'read', ...request, patientMs, settles, repeatsAbove }, now), now);
  }

  change(
    expectedVersion: number,
    value: MapContent,
    voters: readonly Voter[] | undefined,
    then: (outcome: RegisterOutcome, now: Instant) => void,
    now: Instant,
  ): void {
    // Voters store what they accept, and none of them could read an invalid map again.
    const problem = mapProblem(value);
    if (problem !== undefined) return then({ kind: 'invalid', problem }, now);
    const [, proposer] = this.#known();
    const request = this.#await(proposer, this.#changeTimeout, then, now);
    const opensEpoch = this.#chosenTable.some(({ epoch }, partition) => epoch !== value.table[partition]?.epoch);
    const headStartMs = opensEpoch ? epochHeadStartMs : 0;
    this.#propose(
      proposer.handle(
        { kind: 'change', ...request, expectedVersion, value, headStartMs, ...(voters && { voters }) },
        now,
      ),
      now,
    );
  }

  received(from: NodeId, message: RegisterMessage<MapContent>, now: Instant): void {
    // A ballot contains the id of its proposer, and must come from that node.
    if (message.to === 'acceptor' && makerOf(message.request.ballot) !== from)
      return this.#ports.distrusted(from, `a ballot of ${message.request.ballot.proposer}`, now);
    // Voters that do not exist could never be replaced once accepted. Any vote needs a majority of them to exist.
    if (message.to === 'acceptor' && message.request.kind === 'accept') {
      const { voters } = message.request.state;
      const known = new Set(voters.filter((voter) => this.#ports.knows(voter)).map(voterKey));
      if (!isMajority(voters, known))
        return this.#ports.distrusted(from, `unknown voters: ${voters.map(({ id }) => id).join()}`, now);
    }
    this.#deliver(from, message, now);
    this.#deliverLocal(now);
  }

  wake(event: Wake, now: Instant): void {
    this.#check?.wake(now);
    this.#answer(this.#prepares.due(now), now);
    this.#deliverLocal(now);
    for (const proposer of this.#proposers ?? [])
      if ((proposer.nextWake() ?? Infinity) <= now) this.#propose(proposer.handle(event, now), now);
  }

  persisted(now: Instant): void {
    this.#isWriting = false;
    this.#durable = this.#written;
    const founding = this.#founding;
    if (founding) {
      // That was the last write of the replaced register.
      if (this.#written !== founding.state.accepted?.state) return this.#persist(founding.state);
      this.#founding = undefined;
      this.#acceptor = new Acceptor(this.#storageId, founding.state);
      if (founding.state.accepted) this.learnVoters(founding.state.accepted.state);
      this.#ports.accepted(this.acceptedVersion);
      return founding.then(now);
    }
    this.#ports.accepted(this.acceptedVersion);
    this.#vote(this.#acceptor.handle({ kind: 'persisted' }, now), now);
    this.#deliverLocal(now);
  }

  persistFailed(now: Instant): void {
    this.#isWriting = false;
    this.#hasLostVote ||= !this.#founding || this.#isReplaced;
    this.#founding = undefined;
    if (this.#hasLostVote) this.#acceptor.handle({ kind: 'persist-failed' }, now);
  }

  /** A state from before a recovery has a lower version. One from after it is only for the survivors. */
  #mayAdopt({ version, voters, value }: RegisterState<MapContent>): boolean {
    const members = [...voters, ...value.roster.filter(({ state }) => state === 'active')];
    const known = [...(this.vote?.state.voters ?? []), ...voters.filter((voter) => this.#ports.knows(voter))];
    return (
      version >= this.acceptedVersion &&
      members.some(({ storageId }) => storageId === this.#storageId) &&
      isMajority(voters, new Set(known.map(voterKey)))
    );
  }

  #adopt({ ballot, state }: Accepted<MapContent>, promised: Ballot, now: Instant): void {
    // Behind a write that waits for room, the acceptor would not even answer reads.
    if (this.#ports.isDiskFull()) return;
    const storageId = this.#storageId;
    for (const request of [
      { kind: 'accept', storageId, ballot, state },
      { kind: 'prepare', storageId, ballot: promised, votersVersion: state.votersVersion },
    ] as const)
      this.#vote(this.#acceptor.handle({ kind: 'request-received', from: this.#self, request }, now), now);
    this.#ports.accepted(this.acceptedVersion);
  }

  #isStale(vote: RegisterState<MapContent> | undefined): boolean {
    const chosen = this.#toStore;
    // After a failed write, the acceptor takes nothing until a restart.
    if (chosen === undefined || this.#hasLostVote) return false;
    return vote?.version === chosen.version ? vote.changeId !== chosen.changeId : (vote?.version ?? 0) < chosen.version;
  }

  #newProposers(known: KnownVoters): [Proposer<MapContent>, Proposer<MapContent>] {
    return [new Proposer(this.#self, this.#random, known), new Proposer(this.#self, this.#random, known)];
  }

  #known(): readonly [reader: Proposer<MapContent>, writer: Proposer<MapContent>] {
    assert(this.#proposers, 'the register is only asked when its voters are known');
    return this.#proposers;
  }

  #await(
    proposer: Proposer<MapContent>,
    timeout: RegisterTimeout,
    then: (outcome: RegisterOutcome, now: Instant) => void,
    now: Instant,
  ): { readonly request: number; readonly timeoutMs: number } {
    const [request, timeoutMs] = [this.#nextRequest++, timeout.begin()];
    this.#waiting.set(request, (outcome, at) => {
      timeout.ended(msBetween(now, at), timeoutMs, proposer.known.voters);
      then(outcome, at);
    });
    return { request, timeoutMs };
  }

  #deliver(from: NodeId, message: RegisterMessage<MapContent>, now: Instant): void {
    if (message.to === 'acceptor' && this.#founding) return;
    if (message.to === 'acceptor' && this.#check?.isHolding) {
      const { kind, ballot } = message.request;
      if (kind !== 'read' || ballot.round !== queryRound)
        return this.#check.hold(from, ballot.proposer, (at) => this.#deliver(from, message, at), now);
      this.#check.askedBy(from, now);
    }
    if (message.to === 'acceptor')
      return this.#answer(
        this.#prepares.received({ from, request: message.request }, this.#acceptor.promised, now),
        now,
      );
    if (message.reply.ballot.round === queryRound) return this.#check?.answered(from, message.reply, now);
    this.#readTimeout.replied(from);
    // A voter whose disk is full or hangs still answers reads.
    if (message.reply.kind !== 'readout') this.#changeTimeout.replied(from);
    for (const proposer of this.#proposers ?? [])
      this.#propose(proposer.handle({ kind: 'reply-received', from, reply: message.reply }, now), now);
  }

  #answer(requests: readonly VoteRequest[], now: Instant): void {
    // Either may have begun while the requests waited. Their proposers repeat them.
    const mayVote = !this.#founding && !this.#check?.isHolding;
    for (const { from, request } of requests) {
      if (!mayVote && request.kind !== 'read') continue;
      if (this.#breaksWord(request, now)) continue;
      const before = this.acceptedVersion;
      const effects = this.#acceptor.handle({ kind: 'request-received', from, request }, now);
      // The write may complete at any moment, so the leases must not wait for its end to hear of it.
      if (this.acceptedVersion < before) this.#ports.accepted(this.acceptedVersion);
      this.#vote(effects, now);
    }
  }

  /** A proposal with an outdated ballot or version still gets its refusal, which tells the proposer to begin again. */
  #breaksWord(request: VoteRequest['request'], now: Instant): boolean {
    if (request.kind !== 'accept' || request.state.version >= this.acceptedVersion) return false;
    if (compareBallots(request.ballot, this.#acceptor.promised) < 0) return false;
    const { version } = request.state;
    return version >= (this.#toStore?.version ?? 0) && version < this.#ports.lowestAcceptable(now);
  }

  #vote(effects: readonly AcceptorEffect<MapContent>[], now: Instant): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'persist':
          this.#persist(effect.state);
          break;
        case 'send':
          this.#send(effect.to, { to: 'proposer', reply: effect.reply });
          break;
        case 'implausible':
          this.#ports.distrusted(
            effect.from,
            `${effect.what} ${effect.claimed} of the register, after ${effect.known}`,
            now,
          );
          break;
        default:
          unreachable(effect);
      }
    }
  }

  /** A vote that cannot be decoded would be lost at the next start, and the map with it. This checks the encoding. */
  #persist(state: AcceptorState<MapContent>): void {
    const bytes = encodeAcceptorState(state, cachedMapCodec);
    assert(decodeAcceptorState(bytes, cachedMapCodec).kind === 'decoded', 'a vote of this node can be decoded again', {
      version: state.accepted?.state.version,
      round: state.promised.round,
    });
    this.#written = state.accepted?.state;
    this.#isWriting = true;
    this.#ports.persist(bytes);
  }

  #propose(effects: readonly ProposerEffect<MapContent>[], now: Instant): void {
    for (const effect of effects) {
      if (effect.kind === 'send') {
        this.#send(effect.to, { to: 'acceptor', request: effect.request });
        continue;
      }
      const then = this.#waiting.get(effect.request as number);
      this.#waiting.delete(effect.request as number);
      then?.(
        effect.kind === 'completed'
          ? { kind: 'completed', state: effect.state }
          : { kind: 'refused', refusal: effect.refusal },
        now,
      );
    }
    this.#deliverLocal(now);
  }

  #send(to: NodeId, message: RegisterMessage<MapContent>): void {
    if (to === this.#self) this.#local.push(message);
    else this.#ports.send(to, message);
  }

  #deliverLocal(now: Instant): void {
    for (let message = this.#local.shift(); message; message = this.#local.shift())
      this.#deliver(this.#self, message, now);
  }
}

function earlier(a: Instant | undefined, b: Instant | undefined): Instant | undefined {
  return a === undefined || (b !== undefined && b < a) ? b : a;
}

function makerOf({ proposer }: Ballot): string {
  return proposer.slice(0, proposer.lastIndexOf('.'));
}

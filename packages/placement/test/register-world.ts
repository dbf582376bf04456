import { Driver, parseNodeId, plusMs, type NodeId, type Random } from '@engram/kernel';
import {
  applyFaults,
  randomFaultSchedule,
  SimWorld,
  type FaultAction,
  type LinkOptions,
  type SimEnv,
} from '@engram/kernel/sim';
import { Acceptor, type AcceptorEffect } from '../src/core/acceptor.js';
import { ballotZero, compareBallots, type Ballot } from '../src/core/ballot.js';
import {
  decodeAcceptorState,
  decodeRegisterMessage,
  encodeAcceptorState,
  encodeRegisterMessage,
  type ValueCodec,
} from '../src/core/register-codec.js';
import {
  initialState,
  type Accepted,
  type AcceptorState,
  type RegisterReply,
  type RegisterState,
} from '../src/core/register-messages.js';
import { isMajority, isQuorum, voterKey, type VoterConfig, type Voter } from '../src/core/quorum.js';
import {
  Proposer,
  type ChangeRefusal,
  type KnownVoters,
  type ProposerEffect,
  type ProposerEvent,
} from '../src/core/proposer.js';
import { registerViolation, type RegisterOperation } from '../../../tools/testing/register-checker.js';

/** Planted bugs. The checker must find each of them. */
export const registerBugs = [
  'forget-promises',
  'skip-the-durable-write',
  'voters-known-at-birth',
  'half-is-enough',
  'read-locally',
  'vote-from-amnesia',
] as const;
export type RegisterBug = (typeof registerBugs)[number];

export interface RegisterRun {
  /** Why the run is wrong; undefined if it is correct. */
  readonly violation: string | undefined;
  readonly operations: readonly RegisterOperation[];
  /** Number of changes and reads with a known outcome. */
  readonly answered: number;
  readonly changes: number;
  readonly voterChanges: number;
  readonly unknown: number;
  /** True if a request succeeded after the faults had ended. */
  readonly recovered: boolean;
  /** True if enough voters still have the disk that they vote with. Then the register must recover. */
  readonly quorumLeft: boolean;
  readonly hash: string;
}

const nodeIds = ['n1', 'n2', 'n3', 'n4', 'n5'].map(parseNodeId);
const firstVoters: readonly Voter[] = nodeIds.slice(0, 3).map((id) => ({ id, storageId: `first-${id}` }));
const firstValue = 'first';
const busyMs = 6_000;
const endMs = 9_000;
const distantEndMs = 60_000;

const text: ValueCodec<string> = {
  encode: (value) => new TextEncoder().encode(value),
  decode: (bytes) => new TextDecoder().decode(bytes),
};

/**
 * Simulates five nodes, each with an acceptor, a proposer and a client. The seed determines the faults: lost,
 * duplicated and reordered packets, network partitions, pauses, and crashes that keep, damage or erase the disk. The
 * voters change during the run.
 */
export function runRegister(seed: number, bug?: RegisterBug): RegisterRun {
  const world = new SimWorld({ seed, link: linkOf(seed) });
  const history = new History();
  const climate = climateOf(seed);
  for (const id of nodeIds) world.addNode(id, (env) => new RegisterNode(env, world, history, climate, bug));
  applyFaults(world, scheduleOf(world.random('nemesis'), climate));
  world.run({ untilMs: endMs });
  const { operations } = history;
  const answered = operations.filter(({ answer }) => answer !== undefined && answer.result !== 'unknown').length;
  const made = operations.filter(({ write, answer }) => write !== undefined && answer?.result === 'ok');
  return {
    violation: registerViolation(operations, firstValue) ?? history.brokenPromise,
    operations,
    answered,
    changes: made.length,
    voterChanges: made.filter(({ write }) => write?.value.endsWith('v')).length,
    unknown: operations.filter(({ answer }) => answer === undefined || answer.result === 'unknown').length,
    recovered: operations.some(({ answer }) => answer?.result === 'ok' && answer.at >= history.quietTick),
    quorumLeft: hasQuorum(
      nodeIds.map((id) => world.node<RegisterNode>(id).process).filter((node) => node !== undefined),
    ),
    hash: world.hash(),
  };
}

export interface DistantRun {
  readonly violation: string | undefined;
  /** One way. */
  readonly delayMs: number;
  readonly answered: number;
  readonly changes: number;
}

/**
 * Simulates the same nodes with default options and without faults, on links of 50 to 300 ms. Each reads or changes the
 * register all the time, and none may starve.
 */
export function runDistantRegister(seed: number): DistantRun {
  const delayMs = 50 + 50 * (seed % 6);
  const delay = { minMs: 0.9 * delayMs, medianMs: delayMs, p99Ms: 1.2 * delayMs, maxMs: 1.3 * delayMs };
  const world = new SimWorld({ seed, link: { delay } });
  const history = new History();
  for (const id of nodeIds) world.addNode(id, (env) => new RegisterNode(env, world, history, 'distant', undefined));
  world.run({ untilMs: distantEndMs });
  const { operations } = history;
  const decided = operations.filter(({ answer }) => answer?.seen !== undefined);
  const starved = nodeIds.find((id) => !decided.some(({ client }) => client === id));
  const changes = decided.filter(({ write, answer }) => write !== undefined && answer?.result === 'ok').length;
  const stall = starved ? `${starved} got no answer` : changes === 0 ? 'no change was made' : undefined;
  const violation = registerViolation(operations, firstValue) ?? history.brokenPromise ?? stall;
  return { violation, delayMs, answered: decided.length, changes };
}

/** Returns true if the living nodes are a quorum of every state that a proposer might find. */
function hasQuorum(nodes: readonly RegisterNode[]): boolean {
  const keys = new Set(nodes.map(({ id, storageId }) => voterKey({ id, storageId })));
  return nodes.every(({ accepted }) => accepted === undefined || isQuorum(accepted.state, keys));
}

/**
 * The kind of faults in a run. `rough`: the packet loss ranges from zero to a fifth. `hasty`: packets take longer
 * than a node needs to crash and restart, so lost state has an effect. `restless`: voters change more often than
 * values.
 */
type FaultProfile = 'rough' | 'hasty' | 'restless';
type Climate = FaultProfile | 'distant';
const climates: readonly FaultProfile[] = ['rough', 'hasty', 'restless'];

function climateOf(seed: number): FaultProfile {
  return climates[seed % climates.length] as FaultProfile;
}

function linkOf(seed: number): LinkOptions {
  const roughness = Math.floor(seed / climates.length) % 4;
  const link = { loss: 0.06 * roughness, duplicate: 0.05 * roughness, reorder: 0.1 * roughness, reorderMsMax: 60 };
  switch (climateOf(seed)) {
    case 'rough':
      return link;
    case 'hasty':
      return { ...link, delay: { minMs: 0.5, medianMs: 12, p99Ms: 70, maxMs: 120 } };
    case 'restless':
      return { ...link, loss: 0.1 + 0.08 * roughness };
  }
}

function scheduleOf(random: Random, climate: FaultProfile): readonly FaultAction[] {
  const schedule = randomFaultSchedule(random, {
    nodes: nodeIds,
    fromMs: 200,
    untilMs: busyMs,
    everyMs: 300,
    lastsMsMax: 1_500,
    kinds: ['kill', 'kill', 'pause', 'partition', 'block', 'disturb'],
  });
  // The real transport has checksums, so a corrupted packet is the same as a lost one.
  const faults = schedule.map((action) =>
    action.kind === 'disturb' ? { ...action, link: { ...action.link, corrupt: 0 } } : action,
  );
  // The end of the run tests only whether everything works again, so no packets are lost there.
  const quiet: FaultAction = {
    atMs: busyMs + 1,
    kind: 'disturb',
    from: '*',
    to: '*',
    link: { loss: 0, duplicate: 0, reorder: 0 },
  };
  return [...faults, ...(climate === 'hasty' ? blinks(random) : []), quiet];
}

/** Crashes that last a few milliseconds and keep the disk. */
function blinks(random: Random): FaultAction[] {
  const actions: FaultAction[] = [];
  for (let atMs = 200; atMs < busyMs; atMs += 5 + random.below(90)) {
    const node = random.pick(nodeIds);
    actions.push({ atMs, kind: 'kill', node, how: random.chance(0.5) ? 'power' : 'process' });
    actions.push({ atMs: atMs + 1 + random.below(8), kind: 'restart', node });
  }
  return actions;
}

class History {
  readonly operations: RegisterOperation[] = [];
  quietTick = Infinity;
  /** Proposers take turns, so a broken promise hardly ever shows in what the clients see. */
  brokenPromise: string | undefined;
  /** The highest ballot that each disk has promised. */
  readonly #promised = new Map<string, Ballot>();
  #tick = 0;

  replied(reply: RegisterReply<string>): void {
    if (reply.kind !== 'promise' && reply.kind !== 'accepted') return;
    const promised = this.#promised.get(reply.storageId) ?? ballotZero;
    if (compareBallots(reply.ballot, promised) >= 0) this.#promised.set(reply.storageId, reply.ballot);
    else this.brokenPromise ??= `${reply.storageId} voted in round ${reply.ballot.round} after ${promised.round}`;
  }

  tick(): number {
    return ++this.#tick;
  }

  invoke(client: string, write: RegisterOperation['write']): RegisterOperation {
    const operation: RegisterOperation = { id: this.operations.length, client, invoked: this.tick(), write };
    this.operations.push(operation);
    return operation;
  }
}

class BuggyProposer extends Proposer<string> {
  bug: RegisterBug | undefined;
  atBirth: readonly Voter[] | undefined;

  protected override isQuorum(electorate: VoterConfig, keys: ReadonlySet<string>): boolean {
    if (this.bug === 'voters-known-at-birth') return isMajority((this.atBirth ??= electorate.voters), keys);
    if (this.bug === 'half-is-enough')
      return 2 * electorate.voters.filter((voter) => keys.has(voterKey(voter))).length >= electorate.voters.length;
    return super.isQuorum(electorate, keys);
  }
}

/** One run of a node. */
class RegisterNode {
  readonly storageId: string;
  readonly #env: SimEnv;
  readonly #world: SimWorld;
  readonly #history: History;
  readonly #climate: Climate;
  readonly #bug: RegisterBug | undefined;
  readonly #acceptor: Acceptor<string>;
  readonly #acceptorDriver: Driver<Parameters<Acceptor<string>['handle']>[0], AcceptorEffect<string>>;
  readonly #proposerDriver: Driver<ProposerEvent<string>, ProposerEffect<string>>;
  readonly #proposer: BuggyProposer;
  readonly #random: Random;
  #state: { version: number; voters: readonly Voter[] } = { version: 1, voters: firstVoters };
  #current: RegisterOperation | undefined;
  #requests = 0;

  constructor(env: SimEnv, world: SimWorld, history: History, climate: Climate, bug: RegisterBug | undefined) {
    this.#env = env;
    this.#world = world;
    this.#history = history;
    this.#climate = climate;
    this.#bug = bug;
    this.#random = env.random.fork('client');
    this.storageId = this.#openDisk();
    this.#acceptor = new Acceptor(this.storageId, this.#stored());
    this.#acceptorDriver = new Driver(this.#acceptor, env.clock, (effect) => this.#performAcceptor(effect));
    const proposer = (this.#proposer = new BuggyProposer(
      env.id as NodeId,
      env.random.fork('proposer'),
      { voters: firstVoters, previousVoters: undefined, votersVersion: 0 },
      climate === 'distant' ? {} : { roundTimeoutMs: climate === 'hasty' ? 250 : 80, backoffMs: 10, backoffMsMax: 120 },
    ));
    proposer.bug = bug;
    this.#proposerDriver = new Driver<ProposerEvent<string>, ProposerEffect<string>>(proposer, env.clock, (effect) =>
      this.#performProposer(effect),
    );
    env.datagrams.onReceive((from, bytes) => this.#receive(from, bytes));
    this.#think();
  }

  /** Returns the id of the disk. An empty disk gets a new id, except for the initial disks of the first voters. */
  #openDisk(): string {
    const { storage, id, bootNumber: life } = this.#env;
    const stored = storage.get('storage-id');
    if (stored !== undefined) return text.decode(stored) as string;
    const isFirst = firstVoters.some((voter) => voter.id === id) && (life === 1 || this.#bug === 'vote-from-amnesia');
    const storageId = isFirst ? `first-${id}` : `${id}-${this.#random.uint32()}`;
    if (isFirst && life === 1)
      storage.set('acceptor', encodeAcceptorState(initialState(firstValue, firstVoters), text));
    storage.set('storage-id', text.encode(storageId));
    storage.sync();
    return storageId;
  }

  #stored(): AcceptorState<string> | undefined {
    const bytes = this.#env.storage.get('acceptor');
    if (bytes === undefined) return undefined;
    const decoded = decodeAcceptorState(bytes, text);
    if (decoded.kind === 'rejected') throw new Error(`the stored state cannot be read: ${decoded.reason}`);
    const state = decoded.message;
    return this.#bug === 'forget-promises' ? { ...state, promised: state.accepted?.ballot ?? ballotZero } : state;
  }

  get id(): NodeId {
    return this.#env.id as NodeId;
  }

  get #timeout(): { readonly timeoutMs?: number } {
    return this.#climate === 'distant' ? {} : { timeoutMs: 900 };
  }

  get known(): KnownVoters {
    return this.#proposer.known;
  }

  get accepted(): Accepted<string> | undefined {
    return this.#acceptor.accepted;
  }

  #receive(from: string, bytes: Uint8Array): void {
    const decoded = decodeRegisterMessage(bytes, text);
    if (decoded.kind === 'rejected') throw new Error(`rejected as ${decoded.reason}`);
    const node = parseNodeId(from.split(':')[0] as string);
    if (decoded.message.to === 'acceptor')
      this.#acceptorDriver.dispatch({ kind: 'request-received', from: node, request: decoded.message.request });
    else this.#proposerDriver.dispatch({ kind: 'reply-received', from: node, reply: decoded.message.reply });
  }

  #performAcceptor(effect: AcceptorEffect<string>): void {
    if (effect.kind === 'send') {
      this.#history.replied(effect.reply);
      return this.#send(effect.to, encodeRegisterMessage({ to: 'proposer', reply: effect.reply }, text));
    }
    if (effect.kind === 'implausible')
      throw new Error(
        `${effect.from} sent an implausible value: ${effect.what} ${effect.claimed} after ${effect.known}`,
      );
    const { storage, clock } = this.#env;
    storage.set('acceptor', encodeAcceptorState(effect.state, text));
    const durable = (): void => this.#acceptorDriver.dispatch({ kind: 'persisted' });
    if (this.#bug === 'skip-the-durable-write') return durable();
    clock.schedule(plusMs(clock.now(), 0.2 + 6 * this.#random.float()), () => {
      storage.sync();
      durable();
    });
  }

  #performProposer(effect: ProposerEffect<string>): void {
    if (effect.kind === 'send')
      return this.#send(effect.to, encodeRegisterMessage({ to: 'acceptor', request: effect.request }, text));
    if (effect.request !== this.#requests) throw new Error('the proposer answered a request that had already ended');
    if (effect.kind === 'completed') this.#answer('ok', effect.state);
    else this.#answer(this.#resultOf(effect.refusal), 'current' in effect.refusal ? effect.refusal.current : undefined);
  }

  #resultOf(refusal: ChangeRefusal<string>): 'failed' | 'unknown' {
    return refusal.kind === 'indeterminate' ? 'unknown' : 'failed';
  }

  #send(to: NodeId, bytes: Uint8Array): void {
    this.#env.datagrams.send(`${to}:7946`, bytes);
  }

  #answer(result: 'ok' | 'failed' | 'unknown', state: RegisterState<string> | undefined): void {
    const operation = this.#current as RegisterOperation;
    operation.answer = {
      at: this.#history.tick(),
      result,
      seen: state && { version: state.version, value: state.value },
    };
    this.#env.trace('answer', operation.id, result, state?.version ?? 0);
    if (state !== undefined) this.#state = state;
    this.#think();
  }

  #think(): void {
    const { clock } = this.#env;
    // At the end, nodes wait longer between requests, so that their proposers do not defeat each other.
    const pauseMs = this.#world.nowMs > busyMs ? 400 : 120;
    clock.schedule(plusMs(clock.now(), 2 + pauseMs * this.#random.float()), () => this.#act());
  }

  #act(): void {
    if (this.#world.nowMs > busyMs) this.#hearVoters();
    if (this.#world.nowMs > busyMs + 500)
      this.#history.quietTick = Math.min(this.#history.quietTick, this.#history.tick());
    const request = ++this.#requests;
    const kind = this.#random.below(10);
    if (kind < 4) return this.#read(request);
    const voters = kind < (this.#climate === 'restless' ? 9 : 6) ? this.#otherVoters() : undefined;
    const expectedVersion = this.#state.version;
    const value = `${this.#env.id}.${this.#env.bootNumber}.${request}${voters ? 'v' : ''}`;
    this.#current = this.#history.invoke(this.#env.id, { expectedVersion, value });
    this.#proposerDriver.dispatch({
      kind: 'change',
      request,
      expectedVersion,
      value,
      ...this.#timeout,
      ...(voters && { voters }),
    });
  }

  /** Simulates gossip about the voters, through which a proposer that knows only dead voters finds the current ones. */
  #hearVoters(): void {
    const known = nodeIds.flatMap((id) => this.#world.node<RegisterNode>(id).process?.known ?? []);
    const latest = known.toSorted((a, b) => b.votersVersion - a.votersVersion)[0];
    if (latest !== undefined)
      this.#proposerDriver.dispatch({
        kind: 'voters-learned',
        voters: latest.voters,
        votersVersion: latest.votersVersion,
      });
  }

  #read(request: number): void {
    this.#current = this.#history.invoke(this.#env.id, undefined);
    const local = this.#bug === 'read-locally' ? this.#acceptor.accepted?.state : undefined;
    if (local !== undefined) return this.#answer('ok', local);
    this.#proposerDriver.dispatch({ kind: 'read', request, ...this.#timeout });
  }

  /**
   * Returns voters with one added, removed or replaced. A voter that lost its disk is removed first; otherwise the choice
   * is random. There are always one to five voters.
   */
  #otherVoters(): readonly Voter[] {
    const { voters } = this.#state;
    const diskOf = (id: string): string | undefined => this.#world.node<RegisterNode>(id).process?.storageId;
    const gone = voters.find((voter) => (diskOf(voter.id) ?? voter.storageId) !== voter.storageId);
    if (gone !== undefined && voters.length > 1) return voters.filter((voter) => voter !== gone);
    const candidates = nodeIds.filter((id) => !voters.some((voter) => voter.id === id) && diskOf(id) !== undefined);
    const add = voters.length < 3 || (voters.length < 5 && this.#random.chance(0.5));
    if (!add) {
      const leaving = this.#random.pick(voters);
      return voters.filter((voter) => voter !== leaving);
    }
    if (candidates.length === 0) return voters;
    const id = this.#random.pick(candidates);
    const kept = voters.length === 3 && this.#requests % 2 === 0 ? voters.slice(1) : voters;
    return [...kept, { id, storageId: diskOf(id) as string }];
  }
}

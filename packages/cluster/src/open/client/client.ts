import { EngramError, nowMs, type Clock, type Log, type NodeId } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';
import { checkSignal, partsOf, unlessAborted } from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import { sleep, type ServiceHost } from '@engram/kernel/node';
import { Advice } from '../../node/advice/advice.js';
import { abortable } from '../../node/calls/abortable.js';
import { checkTimeout, OpenCalls } from '../../node/calls/open-calls.js';
import { NamedStore, namedStorePorts, type NamedStorePorts } from '../../node/store/named-store.js';
import type { Store } from '../../node/store/store.js';
import { keyOfTurn, TurnCalls } from '../../node/turns/turn-calls.js';
import type { LockAttempt, Turn } from '../../node/turns/turn.js';
import { CallWatch } from '../../node/watch/call-watch.js';
import type {
  Cluster,
  ClusterHealth,
  ClusterLockOptions,
  ClusterMetrics,
  PublishOptions,
  SubscribeOptions,
} from '../cluster.js';
import type { Call, ResultOf } from '../protocol/messages.js';
import { Bus } from './bus.js';
import { CallCount } from './call-count.js';
import { withEveryNode, type Respondent } from './census.js';
import type { ConnectionsPorts } from './connections.js';
import { healthOf } from './health.js';
import { Leases } from './leases.js';
import { readyLog } from './ready-log.js';
import { closedError, Router } from './router.js';
import { Topics } from './topics.js';
import { Scope } from './scope.js';

const callMs = 10_000;
const healthMs = 2_000;
/** As long as `io.close()` waits for a process that takes no messages. */
const drainMs = 2_000;
const advice = /* @__PURE__ */ new Advice('service');

type Work<Result> = (turn: Turn) => Result | PromiseLike<Result>;

/** Assembles what `openCluster` returns. It is a client in every role: a node that it holds is reached like any other. */
export class Client implements Cluster {
  readonly host: ServiceHost;
  readonly scope: Scope;
  readonly storePorts: NamedStorePorts;
  readonly #ports: ConnectionsPorts;
  readonly #router: Router;
  readonly #calls: OpenCalls;
  readonly #callWatch: CallWatch;
  readonly #leases: Leases;
  readonly #turns: TurnCalls;
  readonly #buses = new Map<string, Bus>();
  /** Ends a watch. */
  readonly #watches = new Set<() => void>();
  /** Counts the calls of the store that begin from now on. Undefined once they are refused. */
  #storeCalls: CallCount | undefined = new CallCount();
  #topics: Topics | undefined;
  /** The option `signal`, until the cluster has been ready. */
  #openingSignal: AbortSignal | undefined;
  #closed: Promise<void> | undefined;

  constructor(ports: ConnectionsPorts, host: ServiceHost, signal?: AbortSignal) {
    const { devices, log, settings } = ports;
    const { clock } = devices;
    this.host = host;
    this.#openingSignal = signal;
    this.scope = new Scope(settings);
    this.#ports = ports;
    const random = partsOf(host).newRandom();
    this.#router = new Router(ports, random.fork('reconnect'));
    this.#calls = new OpenCalls(clock);
    this.#callWatch = new CallWatch('client' as NodeId, clock, advice);
    const store = namedStorePorts({
      host: { clock, random },
      log,
      partitions: settings.partitions,
      primaries: this.#router,
      calls: this.#calls,
      callWatch: { run: (method, name, call) => this.#callStore(method, name, call) },
    });
    this.storePorts = { ...store, watches: { add: (...watch) => this.#watching(() => store.watches.add(...watch)) } };
    this.#router.onPrimaryChanged = (partition) => store.caller.primaryChanged(partition);
    this.#leases = new Leases(store, devices);
    this.#turns = new TurnCalls({
      channel: this.#leases,
      holder: 'process',
      local: this.#router,
      clock,
      log,
      failure: () => undefined,
      generation: () => 0,
      mapChanged: (limitMs) => sleep(clock, Math.min(limitMs, 5)),
    });
    this.#leases.onRefused = (name, error) => this.#turns.refuse(name, error);
    const { directory } = this.#router.connections;
    if (directory && !settings.peers) directory.onLost = () => this.#leases.loseAll();
  }

  /** Whether nothing has been opened or closed so far. */
  get isUnused(): boolean {
    return !this.#router.connections.hasDialed && !this.#closed;
  }

  /** Why this process is only a client although it has a directory. */
  get whyNoMember(): string | undefined {
    return this.#router.connections.outsider.reason;
  }

  get log(): Log {
    return this.#ports.log;
  }

  get clock(): Clock {
    return this.#ports.devices.clock;
  }

  store<Value>(name = '', unexpected?: unknown): Store<Value> {
    checkNoOptions('store', unexpected);
    return new NamedStore(this.scope.storeNameOf(name), this.storePorts);
  }

  lock<Result>(name: string, work: Work<Result>, options?: ClusterLockOptions): Promise<Result> {
    return this.#takeTurn('lock', name, (scoped) => this.#turns.lock(scoped, work, options));
  }

  tryLock<Result>(name: string, work: Work<Result>, options?: ClusterLockOptions): Promise<LockAttempt<Result>> {
    return this.#takeTurn('tryLock', name, (scoped) => this.#turns.tryLock(scoped, work, options));
  }

  lead(name: string, work: Work<unknown>, options?: ClusterLockOptions): Promise<void> {
    return this.#takeTurn('lead', name, (scoped) => this.#turns.lead(scoped, work, options));
  }

  publish(topic: string, message: string | Uint8Array, options?: PublishOptions): Promise<number> {
    return this.#callStore('publish', topic, () =>
      abortable(options?.signal, () => this.#openTopics().publish(this.scope.nameOf(topic), message, options)),
    );
  }

  subscribe<Message>(
    topic: string,
    listener: (message: Message) => unknown,
    options?: SubscribeOptions,
  ): Promise<() => Promise<void>> {
    return this.#callStore('subscribe', topic, () =>
      abortable(options?.signal, () =>
        this.#openTopics().subscribe(this.scope.nameOf(topic), listener as (message: unknown) => unknown, options),
      ),
    );
  }

  async ready(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    checkOptions('ready', options, { signal: true });
    const { signal } = options;
    checkSignal(signal);
    const opening = this.#openingSignal;
    const tell = readyLog(this.clock, this.log);
    const ready = this.#router.retry(Infinity, async () => {
      if (!signal?.aborted && !opening?.aborted) await this.#checkReady(tell);
    });
    const opened = unlessAborted(ready.catch(advice.rethrow), opening);
    await unlessAborted(opened, signal).finally(this.#ports.devices.keepAlive());
    this.#openingSignal = undefined;
  }

  async health(options: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {}): Promise<ClusterHealth> {
    checkOptions('health', options, { timeoutMs: true, signal: true });
    const [{ timeoutMs = healthMs }, { devices }] = [options, this.#ports];
    checkTimeout(timeoutMs);
    const health = await abortable(options.signal, () => healthOf(this.#router, devices.clock, timeoutMs)).finally(
      devices.keepAlive(),
    );
    return { ...health, problem: health.problem && advice.text(health.problem) };
  }

  metrics(): ClusterMetrics {
    const { holdsNode, links } = this.#router.connections;
    return { holdsNode, connections: links.size, calls: this.#callWatch.metrics() };
  }

  close(): Promise<void>;
  async close(unexpected: unknown = undefined): Promise<void> {
    checkNoOptions('close', unexpected);
    return (this.#closed ??= this.#close().finally(this.#ports.devices.keepAlive()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  timeOfDay(): Promise<number> {
    return this.ask({ method: 'time' });
  }

  busOf(topic: string): Bus {
    const { devices, log } = this.#ports;
    if (!this.#buses.has(topic))
      this.#buses.set(topic, new Bus(this.scope.nameOf(topic), this.host, this.#router, devices, log));
    return this.#buses.get(topic)!;
  }

  /** Calls the node of the directory, or any node. */
  ask<Made extends Call>(call: Made): Promise<ResultOf<Made>> {
    return this.#router
      .retry(undefined, () => this.#router.anyLink().call(call))
      .catch(advice.rethrow)
      .finally(this.#ports.devices.keepAlive());
  }

  /** Passes all nodes that respond to `use`, once any does. */
  async withEveryNode<Result>(use: (nodes: readonly Respondent[]) => Result | Promise<Result>): Promise<Result> {
    await this.ask({ method: 'status' });
    return withEveryNode(this.#ports, use).catch(advice.rethrow).finally(this.#ports.devices.keepAlive());
  }

  async #checkReady(tell: (reason: string) => void): Promise<void> {
    const { node, failure, waitsFor, metrics } = await this.#router.anyLink().call({ method: 'status' });
    if (failure !== undefined && this.#router.connections.local)
      throw new EngramError('precondition_failed', `Node ${node} has failed: ${failure}`, {
        hint: 'Remove the cause, and start the process that holds the directory again.',
      });
    if (waitsFor !== undefined) tell(advice.text(`node ${node} waits for: ${waitsFor.replace(/^waiting for /, '')}`));
    this.#router.primaryOf(0);
    // A full disk ends `isReady`, and a process must still start to read and to delete.
    const hasJoined = waitsFor === undefined && failure === undefined && !metrics.hasFailed;
    if (!hasJoined || !metrics.hasQuorum) throw new EngramError('not_ready', `Node ${node} is not ready.`);
  }

  #openTopics(): Topics {
    const [{ devices, log }, router, calls] = [this.#ports, this.#router, this.#calls];
    return (this.#topics ??= new Topics({ sender: this.host.randomUUID(), router, calls, devices, log }));
  }

  #callStore<Result>(method: string, name: unknown, call: () => Promise<Result>): Promise<Result> {
    const calls = this.#storeCalls;
    if (!calls) return Promise.reject(closedError());
    calls.begin(this.#ports.devices);
    return this.#callWatch.run(method, name, call, calls.end);
  }

  /** A call ends after its release, so that a process which exits next leaves no lease behind. */
  #takeTurn<Result>(method: string, given: string, call: (name: string) => Promise<Result>): Promise<Result> {
    const name = this.scope.nameOf(given);
    return this.#callWatch
      .run(method, name, () => call(name).finally(() => this.#leases.released(keyOfTurn(name))))
      .finally(this.#ports.devices.keepAlive());
  }

  #watching(begin: () => () => void): () => void {
    if (this.#closed) throw closedError();
    const [stop, release] = [begin(), this.#ports.devices.keepAlive()];
    const end = (): void => {
      stop();
      if (this.#watches.delete(end)) release();
    };
    this.#watches.add(end);
    return end;
  }

  async #close(): Promise<void> {
    const { clock } = this.#ports.devices;
    const waitWhile = async (isBusy: () => boolean, endsAtMs: number): Promise<void> => {
      while (isBusy() && nowMs(clock) < endsAtMs) await sleep(clock, 5);
    };
    for (const end of this.#watches) end();
    await this.#turns.close();
    // An open call may need further ones. After those, a loop of calls must not keep this from ending.
    const endsAtMs = nowMs(clock) + callMs;
    for (const next of [new CallCount(), undefined]) {
      const calls = this.#storeCalls!;
      this.#storeCalls = next;
      await waitWhile(() => calls.open > 0, endsAtMs);
    }
    this.#topics?.close();
    const isSending = (): boolean => [...this.#buses.values()].some((bus) => bus.isSending());
    await waitWhile(isSending, nowMs(clock) + drainMs);
    if (isSending()) this.#ports.log.warn({}, 'the last messages of Socket.IO may not have reached every process');
    await this.#router.close();
    this.#calls.end();
  }
}

import { after, EngramError, nowMs, OptionsError, type NodeId, type Random } from '@engram/kernel';
import { Reconnect, remindMs } from '../../core/client/reconnect.js';
import { isWrite, type Command } from '../../core/store/commands.js';
import { defaultTimeoutMs, startTimeoutMs, timeLimitOf } from '../../node/calls/time-limit.js';
import type { Primaries } from '../../node/store/caller-ports.js';
import { pauseMsBefore } from '../../node/store/parked-calls.js';
import { decodeResponse, encodeRequest, type Response } from '../../node/store/store-codec.js';
import { clientFormat, type View } from '../protocol/messages.js';
import { Connections, type ConnectionsPorts } from './connections.js';
import { hasMajority, type Link } from './link.js';

const keepLinksEveryMs = 1_000;

/**
 * Sends each call of a client to its primary, or else to a node that forwards it. It follows the newest view among its links.
 * A wrong view only costs a retry, because a primary confirms each call with a majority.
 */
export class Router implements Primaries {
  readonly connections: Connections;
  readonly restartsNodes = true;
  isClosing = false;
  onPrimaryChanged: ((partition: number) => void) | undefined;
  readonly #ports: ConnectionsPorts;
  readonly #waiting = new Set<() => void>();
  #view: View | undefined;
  /** The links that have that view. */
  #forwarders: readonly Link[] = [];
  /** Those of them through which no call has failed, or all if each has had a failure. */
  #preferred: readonly Link[] = [];
  #forwarded = 0;
  #keepLinksAtMs = -Infinity;
  readonly #reconnect: Reconnect;
  #cancelRound: (() => void) | undefined;
  /** Whether a linked node has a majority. */
  #isServed = false;
  #linkCount = 0;
  #sharedPause: Promise<undefined> | undefined;
  /** All calls share it until something changes, because an error costs more than a call. */
  #failure: EngramError | undefined;

  constructor(ports: ConnectionsPorts, random: Random) {
    this.#reconnect = new Reconnect(random);
    this.#ports = ports;
    this.connections = new Connections(ports, () => this.#linksChanged());
  }

  get isStarting(): boolean {
    const { local, isVacant } = this.connections;
    if (local?.node === undefined) return local !== undefined;
    if (this.#view) return false;
    // A node with peers that responds waits for them, and not for its data.
    const own = local.link?.view;
    return own ? !own.hasPeers && !own.hasFailed : isVacant;
  }

  get startNoticedAtMs(): number {
    return this.connections.vacantAtMs;
  }

  get nodes(): readonly NodeId[] {
    return this.#view?.nodes.map(({ id }) => id) ?? [];
  }

  get outage(): EngramError | undefined {
    return this.#isServed ? undefined : (this.#failure ??= this.#describeFailure());
  }

  leftOf(timeoutMs: number | undefined): number | undefined {
    if (this.#isServed) return undefined;
    const wholeMs = timeoutMs ?? (this.isStarting ? startTimeoutMs : defaultTimeoutMs);
    return this.#reconnect.leftOf(wholeMs, nowMs(this.#ports.devices.clock));
  }

  /** What a call would meet now, if waiting cannot mend it. */
  refusal(): Error | undefined {
    try {
      this.linkTo(this.primaryOf(0));
      return undefined;
    } catch (error) {
      return (error as EngramError).retryable && !this.isClosing ? undefined : (error as Error);
    }
  }

  primaryOf(partition: number): NodeId {
    if (this.isClosing) throw closedError();
    const view = this.#view;
    if (!view) throw this.#outage();
    if (view.primaries.length !== this.#ports.settings.partitions)
      throw new OptionsError('partitions', `must be ${view.primaries.length}, as on the nodes`);
    if (view.format < clientFormat)
      throw new EngramError('precondition_failed', 'This cluster serves no clients until its upgrade is finalized.', {
        hint: 'Run `engram-cluster finalize` once all nodes are upgraded.',
      });
    return primaryIn(view, partition)!;
  }

  send(primary: NodeId, partition: number, command: Command): Promise<Response> {
    if (!this.#isServed) throw this.#outage();
    const link = this.linkTo(primary);
    const response = link.request('store', encodeRequest(partition, command), isWrite(command), decodeResponse);
    if (link.view?.node !== primary) response.catch(() => this.#avoid(link));
    return response;
  }

  /** Turns alone do not help: a call and the probe before its retry would each meet the same one of two forwarders for ever. */
  #avoid(link: Link): void {
    const others = this.#preferred.filter((each) => each !== link);
    this.#preferred = others.length > 0 ? others : this.#forwarders;
  }

  /** @param primary What `primaryOf` has just returned. */
  linkTo(primary: NodeId): Link {
    this.#keepLinks();
    const direct = this.connections.links.get(primary);
    if (direct) return direct;
    // They take turns, because one of them may be cut off.
    return this.#preferred[this.#forwarded++ % this.#preferred.length]!;
  }

  /** The node of the directory, or any node in turn, whatever its state. @throws EngramError if there is none */
  anyLink(): Link {
    if (this.isClosing) throw closedError();
    const { local, links } = this.connections;
    const link = local ? local.link : [...links.values()][this.#forwarded++ % links.size];
    if (link?.view) return link;
    throw this.#outage();
  }

  /** Tells the reconnect loop that a call has failed, or still waits. */
  reconnect(): void {
    if (!this.isClosing && this.#reconnect.wanted(nowMs(this.#ports.devices.clock))) this.#round();
  }

  changed(limitMs: number): Promise<void> {
    this.reconnect();
    if (this.#isServed) return this.pause(limitMs);
    return (this.#sharedPause ??= this.pause(remindMs).then(() => (this.#sharedPause = undefined)));
  }

  /** Resolves when the links have changed in a way that matters to a call, or after the limit. */
  pause(limitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#waiting.delete(wake);
        resolve();
      };
      const cancel = after(this.#ports.devices.clock, limitMs, wake);
      this.#waiting.add(wake);
    });
  }

  /** Repeats an attempt while it fails in a way that may pass. */
  async retry<Result>(timeoutMs: number | undefined, attempt: () => Promise<Result>): Promise<Result> {
    const { clock } = this.#ports.devices;
    const limit = timeLimitOf(clock, timeoutMs, this);
    for (let retry = 0; ; retry++) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof EngramError && error.retryable) || this.isClosing || nowMs(clock) >= limit.endsAtMs)
          throw error;
        this.reconnect();
        await this.pause(
          this.#linkCount > 0 ? pauseMsBefore(retry) : Math.max(0, Math.min(remindMs, limit.endsAtMs - nowMs(clock))),
        );
      }
    }
  }

  close(): Promise<void> {
    this.isClosing = true;
    this.#cancelRound?.();
    for (const wake of this.#waiting) wake();
    return this.connections.close();
  }

  /** Invariant: a client that makes calls has a link to every node it can reach, because a failed primary names no successor. */
  #keepLinks(): void {
    const atMs = nowMs(this.#ports.devices.clock);
    if (atMs < this.#keepLinksAtMs) return;
    this.#keepLinksAtMs = atMs + keepLinksEveryMs;
    this.connections.dial(false);
    for (const link of this.connections.links.values()) link.keepOpen();
  }

  #round(): void {
    const { devices, log } = this.#ports;
    const { outage, connections } = this;
    const state = !outage ? 'served' : outage.retryable ? 'down' : 'refused';
    for (const effect of this.#reconnect.round({ state, isDialing: connections.isDialing }, nowMs(devices.clock))) {
      if (effect.kind === 'next-round') this.#cancelRound = after(devices.clock, effect.inMs, () => this.#round());
      else if (effect.kind === 'dial') connections.dial(true);
      else log.warn({ hint: outage!.hint }, `calls wait for the cluster. ${outage!.message}`);
    }
    // A new attempt may end a refusal.
    if (state !== 'down') this.#failure = undefined;
  }

  #outage(): EngramError {
    this.reconnect();
    return (this.#failure ??= this.#describeFailure());
  }

  #describeFailure(): EngramError {
    const { objection } = this.connections;
    if (objection) return objection;
    if (this.#view?.lacksMajority)
      return new EngramError('unavailable', `Node ${this.#view.node} reaches no majority of its cluster.`, {
        hint: 'Start or reconnect the other nodes. `engram-cluster status` shows which are absent.',
      });
    const view = this.#view ? undefined : this.connections.links.values().next().value?.view;
    return view
      ? new EngramError('not_ready', `Node ${view.node} is not ready: ${view.problem}.`, {
          hint: view.hasFailed
            ? 'Remove the cause, and start that node again.'
            : 'Start the other nodes. A process with a directory starts its node at its first call, such as ready().',
        })
      : this.connections.failure;
  }

  #linksChanged(): void {
    const [earlier, wasServed, earlierCount] = [this.#view, this.#isServed, this.#linkCount];
    const all = [...this.connections.links.values()];
    [this.#isServed, this.#linkCount, this.#failure] = [all.some(hasMajority), all.length, undefined];
    const links = this.#isServed ? all.filter(hasMajority) : all;
    const newest = Math.max(1, ...links.map(({ view }) => view!.version));
    this.#forwarders = links.filter(({ view }) => view!.version === newest);
    this.#preferred = this.#forwarders;
    const view = (this.#view = this.#forwarders[0]?.view);
    if (this.#isServed) this.#reconnect.served();
    this.#keepLinksAtMs = -Infinity;
    if (view && earlier && view.version !== earlier.version)
      for (const partition of view.primaries.keys())
        if (primaryIn(view, partition) !== primaryIn(earlier, partition)) this.onPrimaryChanged?.(partition);
    const isNews = view?.version !== earlier?.version || this.#isServed !== wasServed || all.length > earlierCount;
    if (isNews || this.outage?.retryable === false) for (const wake of this.#waiting) wake();
  }
}

const primaryIn = ({ nodes, primaries }: View, partition: number): NodeId | undefined =>
  nodes[primaries[partition]!]?.id;

export function closedError(): EngramError {
  return new EngramError('shutting_down', 'This process has closed its cluster.', { hint: 'Call openCluster again.' });
}

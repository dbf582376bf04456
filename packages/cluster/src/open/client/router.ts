import { after, EngramError, nowMs, OptionsError, type NodeId } from '@engram/kernel';
import { isWrite, type Command } from '../../core/store/commands.js';
import { timeLimitOf } from '../../node/calls/time-limit.js';
import type { Primaries } from '../../node/store/caller-ports.js';
import { decodeResponse, encodeRequest, type Response } from '../../node/store/store-codec.js';
import { clientFormat, type View } from '../protocol/messages.js';
import { Connections, type ConnectionsPorts } from './connections.js';
import type { Link } from './link.js';

const warnAfterMs = 10_000;
const keepLinksEveryMs = 1_000;

/**
 * Sends each call of a client to its primary, or else to a node that forwards it. It follows the newest view among its links.
 * A wrong view only costs a retry, because a primary confirms each call with a majority.
 */
export class Router implements Primaries {
  readonly connections: Connections;
  isClosing = false;
  onPrimaryChanged: ((partition: number) => void) | undefined;
  readonly #ports: ConnectionsPorts;
  readonly #waiting = new Set<() => void>();
  #view: View | undefined;
  /** The links that have that view. */
  #forwarders: readonly Link[] = [];
  #forwarded = 0;
  #keepLinksAtMs = -Infinity;
  /** When an outage is reported. Infinity once it is. */
  #warnAtMs: number | undefined;

  constructor(ports: ConnectionsPorts) {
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

  primaryOf(partition: number): NodeId {
    if (this.isClosing) throw closedError();
    const view = this.#view;
    if (!view) throw this.#outage();
    if (view.primaries.length !== this.#ports.settings.partitions)
      throw new OptionsError('partitions', `must be ${view.primaries.length}, as on the nodes`);
    if (view.format < clientFormat)
      throw new EngramError('precondition_failed', 'This cluster serves no clients until its upgrade is finalized.', {
        hint: 'Run `engram-cluster finalize` once all nodes run 0.5.0 or newer.',
      });
    return primaryIn(view, partition)!;
  }

  send(primary: NodeId, partition: number, command: Command): Promise<Response> {
    return this.linkTo(primary).request('store', encodeRequest(partition, command), isWrite(command), decodeResponse);
  }

  /** @param primary What `primaryOf` has just returned. */
  linkTo(primary: NodeId): Link {
    this.#keepLinks();
    const direct = this.connections.links.get(primary);
    if (direct) return direct;
    this.connections.dial(false);
    // They take turns, because one of them may be cut off.
    return this.#forwarders[this.#forwarded++ % this.#forwarders.length]!;
  }

  /** The node of the directory, or any node in turn, whatever its state. @throws EngramError if there is none */
  anyLink(): Link {
    if (this.isClosing) throw closedError();
    const { local, links } = this.connections;
    const link = local ? local.link : [...links.values()][this.#forwarded++ % links.size];
    if (link?.view) return link;
    throw this.#outage();
  }

  changed(limitMs: number): Promise<void> {
    this.connections.dial(true);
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
    for (let pauseMs = 10; ; pauseMs = Math.min(2 * pauseMs, 200)) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof EngramError && error.retryable) || this.isClosing || nowMs(clock) >= limit.endsAtMs)
          throw error;
        await this.changed(pauseMs);
      }
    }
  }

  close(): Promise<void> {
    this.isClosing = true;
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

  #outage(): EngramError {
    const { devices, log } = this.#ports;
    this.connections.dial(true);
    const view = this.#view ? undefined : this.connections.links.values().next().value?.view;
    const error = view
      ? new EngramError('not_ready', `Node ${view.node} is not ready: ${view.problem}.`, {
          hint: view.hasFailed
            ? 'Remove the cause, and start that node again.'
            : 'Start the other nodes. A process with a directory starts its node at its first call, such as ready().',
        })
      : this.connections.failure;
    if (nowMs(devices.clock) >= (this.#warnAtMs ??= nowMs(devices.clock) + warnAfterMs)) {
      this.#warnAtMs = Infinity;
      log.warn({ hint: error.hint }, `calls wait for the cluster. ${error.message}`);
    }
    return error;
  }

  #linksChanged(): void {
    const [earlier, links] = [this.#view, [...this.connections.links.values()]];
    const newest = Math.max(1, ...links.map(({ view }) => view!.version));
    this.#forwarders = links.filter(({ view }) => view!.version === newest);
    const view = (this.#view = this.#forwarders[0]?.view);
    if (view) this.#warnAtMs = undefined;
    this.#keepLinksAtMs = -Infinity;
    if (view && earlier && view.version !== earlier.version)
      for (const partition of view.primaries.keys())
        if (primaryIn(view, partition) !== primaryIn(earlier, partition)) this.onPrimaryChanged?.(partition);
    if (view?.version !== earlier?.version) for (const wake of this.#waiting) wake();
  }
}

const primaryIn = ({ nodes, primaries }: View, partition: number): NodeId | undefined =>
  nodes[primaries[partition]!]?.id;

export function closedError(): EngramError {
  return new EngramError('shutting_down', 'This process has closed its cluster.', { hint: 'Call openCluster again.' });
}

import { EngramError, every } from '@engram/kernel';
import type { LogEntry } from '@engram/replication';
import type { Command } from '../../core/store/commands.js';
import { never } from '../../core/store/rows.js';
import { answerPeers } from '../calls/peer-calls.js';
import type { WriterPorts } from './batch-writer.js';
import { ForkRepair } from './fork-repair.js';
import { NamedStore, type NamedStorePorts } from './named-store.js';
import { PeerClocks } from './peer-clocks.js';
import { StoreCaller } from './store-caller.js';
import { decodeRequest, encodeResponse, type Response } from './store-codec.js';
import type { StorePorts } from './store-ports.js';
import { StorePrimary } from './store-primary.js';
import { StoreWatches } from './store-watches.js';
import type { Store } from './store.js';

const tendEveryMs = 2_000;

/** Assembles the store of a node, and does what is due without a call. An unused store writes nothing and has no timer. */
export class NodeStore {
  readonly #ports: WriterPorts & NamedStorePorts;
  readonly #primaries = new Map<number, StorePrimary>();
  #stopTending: (() => void) | undefined;

  constructor(ports: StorePorts) {
    const { node, host } = ports;
    const caller = new StoreCaller(ports, (partition, command) => this.#serve(partition, command));
    this.#ports = {
      ...ports,
      caller,
      clocks: new PeerClocks(ports),
      forks: new ForkRepair(ports),
      watches: new StoreWatches(ports, caller),
      jitter: host.random.fork('store jitter'),
      updates: new Map(),
    };
    answerPeers(node, 'Store', (request) => {
      const { partition, command } = decodeRequest(request);
      return this.#serve(partition, command).then(encodeResponse);
    });
    node.on('primary-changed', ({ partition }) => {
      caller.primaryChanged(partition);
      this.#primaries.get(partition)?.wakeWatchers();
    });
  }

  /** Must be called once the node listens. */
  start(): void {
    const { state, host } = this.#ports;
    state.onFirstUse = () => void (this.#stopTending ??= every(host.clock, tendEveryMs, () => this.#tend()));
    if (state.replicas.size > 0) state.onFirstUse();
  }

  named<Value>(name: string): Store<Value> {
    return new NamedStore(name, this.#ports);
  }

  prepareFor(entries: readonly LogEntry[]): Promise<void> | undefined {
    return this.#ports.forks.prepareFor(entries);
  }

  /** What the replicas on this node hold. */
  size(): { readonly keys: number; readonly bytes: number } {
    const size = { keys: 0, bytes: 0 };
    for (const { image } of this.#ports.state.replicas.values()) {
      size.keys += image.rows.keys.length;
      size.bytes += image.rows.bytes;
    }
    return size;
  }

  async close(): Promise<void> {
    const { state, caller, forks } = this.#ports;
    state.onFirstUse = undefined;
    this.#stopTending?.();
    for (const primary of this.#primaries.values()) primary.wakeWatchers();
    await Promise.all([caller.close(), forks.close()]);
  }

  #serve(partition: number, command: Command): Promise<Response> {
    return this.#primaryOf(partition).serve(command);
  }

  #primaryOf(partition: number): StorePrimary {
    let primary = this.#primaries.get(partition);
    if (primary) return primary;
    if (!Number.isInteger(partition) || partition < 0 || partition >= this.#ports.partitions)
      throw new EngramError('invalid_argument', `This cluster has no partition ${partition}.`);
    this.#primaries.set(partition, (primary = new StorePrimary(partition, this.#ports)));
    return primary;
  }

  /** What fails here is due again in the next round. */
  #tend(): void {
    const { state, node, forks, clocks } = this.#ports;
    if (!node.driver.map() || node.failure !== undefined) return;
    if ([...state.replicas.values()].some(({ firstExpiry }) => firstExpiry < never)) void clocks.refresh();
    for (const [partition, replica] of state.replicas) {
      if (replica.isForked) forks.repair(partition).catch(() => undefined);
      const writer = node.driver.leads(partition) ? this.#primaryOf(partition).writer : undefined;
      if (writer?.isTickDue) writer.tick().catch(() => undefined);
    }
  }
}

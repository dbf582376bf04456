import { EngramError, type NodeId } from '@engram/kernel';
import { answerPeers, callPeer } from '../../node/calls/peer-calls.js';
import type { Host } from '../../node/host.js';
import type { NodeParts } from '../../node/node-tuning.js';
import { hubPartition } from '../protocol/messages.js';
import { Broker, feedEnded, type FeedEnd } from './broker.js';
import { FeedTunnels } from './feed-tunnels.js';

const tunnelMs = 4_000;

/** Connects the feeds of a node's clients to the broker, which runs beside the hub. */
export class NodeFeeds {
  readonly #parts: NodeParts;
  readonly #host: Host;
  #tunnels: FeedTunnels | undefined;
  #present: { readonly epoch: number | undefined; readonly broker: Broker } | undefined;

  constructor(parts: NodeParts, host: Host) {
    this.#parts = parts;
    this.#host = host;
    answerPeers(parts.node, 'Feed', (request) => (this.#openTunnels().receive(request), Buffer.alloc(0)));
  }

  open(client: FeedEnd): FeedEnd {
    const primary = this.#parts.store.primaries.primaryOf(hubPartition);
    return primary === this.#parts.node.id ? this.#openHere(client) : this.#openTunnels().open(primary, client);
  }

  endAll(): void {
    this.#present?.broker.close();
    this.#present = undefined;
    this.#tunnels?.endAll(feedEnded('another node takes over'));
  }

  #openHere(client: FeedEnd): FeedEnd {
    const { driver, isClosing } = this.#parts.node;
    if (isClosing) throw feedEnded('the node stops');
    const epochNow = (): number | undefined => driver.core?.replicas?.primaryIn(hubPartition);
    const epoch = epochNow();
    if (!this.#present || this.#present.epoch !== epoch) {
      this.#present?.broker.close();
      const leads = (): boolean => driver.failure === undefined && driver.leads(hubPartition) && epochNow() === epoch;
      this.#present = { epoch, broker: new Broker(this.#host.clock, leads) };
    }
    return this.#present.broker.open(client);
  }

  #openTunnels(): FeedTunnels {
    return (this.#tunnels ??= new FeedTunnels({
      self: this.#parts.node.id,
      firstNumber: this.#host.random.uint32() * 2 ** 20,
      call: (peer, request) => this.#call(peer, request),
      openAtBroker: (client) => this.#openHere(client),
    }));
  }

  async #call(peer: NodeId, request: Buffer): Promise<void> {
    const { node, store } = this.#parts;
    if (node.isClosing) throw feedEnded('the node stops');
    await callPeer(store.primaries.waitStreams, peer, { method: 'Feed', request, timeoutMs: tunnelMs }).catch(
      (error: EngramError) => {
        if (error.retryable) throw error;
        throw new EngramError('precondition_failed', `Node ${peer} passes on no messages: ${error.message}`, {
          hint: 'Upgrade the nodes before their clients.',
        });
      },
    );
  }
}

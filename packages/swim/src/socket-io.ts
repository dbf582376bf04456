/**
 * An adapter for Socket.IO that needs neither a disk nor a majority.
 *
 * ```ts
 * const io = new Server(httpServer, { adapter: socketIoAdapter(swim) });
 * ```
 *
 * @packageDocumentation
 */
import { EngramError, OptionsError } from '@engram/kernel';
import { checkOptions, describeValue, wrongArgument } from '@engram/kernel/internal/core';
import { emitWarning, partsOf, printOrDrop } from '@engram/kernel/internal/node';
import type { Adapter } from 'socket.io-adapter';
import type { AdapterBus, AdapterSwim } from './socket-io/bus.js';
import type { Loss } from './socket-io/loss-watch.js';
import { NamespaceAdapter, type Message, type Namespace } from './socket-io/namespace-adapter.js';
import { Peers } from './socket-io/peers.js';

export type { AdapterSwim };

/** Which servers belong together, and where errors go. */
export interface SocketIoAdapterOptions {
  /** The topic of the adapter's requests. A second Socket.IO server on the same node needs another. @default 'socket.io' */
  readonly topic?: string;
  /** Is told of messages that were dropped, of clients that were made to reconnect, and of listeners that throw. @default writes to the console */
  readonly onError?: (error: unknown) => void;
}

/**
 * Makes the option `adapter` of one Socket.IO server. What that emits reaches the clients of all reachable members, at most
 * once and in the order in which it was emitted. A process that has missed something closes its clients' transports, so that they reconnect.
 *
 * @param node The result of `openCluster` or `createSwim`, or `node.swim` of a cluster node. Closing the server does not close it.
 */
export function socketIoAdapter(
  node: AdapterSwim | { busOf(topic: string): object },
  options: SocketIoAdapterOptions = {},
): (namespace: object) => Adapter {
  if (typeof (node as AdapterSwim)?.handle !== 'function' && !('busOf' in Object(node)))
    throw wrongArgument(
      `socketIoAdapter takes the result of openCluster, the node that createSwim resolves with, or node.swim of a cluster node, not ${describeValue(node)}`,
    );
  checkOptions('socketIoAdapter', options, { topic: true, onError: true });
  const {
    topic = 'socket.io',
    onError = (error) => printOrDrop(() => console.error('The Socket.IO adapter:', error)),
  } = options;
  if (typeof onError !== 'function')
    throw new OptionsError('onError', `must be a function, not ${describeValue(onError)}`);
  const swim: AdapterBus = 'busOf' in node ? (node.busOf(topic) as AdapterBus) : node;
  const adapters = new Map<string, NamespaceAdapter>();
  let peers: Peers<Message>;

  // Socket.IO calls this with `new`, so it must not be an arrow function.
  return function adapterOf(given) {
    const namespace = given as Namespace;
    const [other] = adapters.values();
    if (other && other.nsp.server !== namespace.server)
      throw wrongArgument('Each Socket.IO server needs its own socketIoAdapter, with another topic');
    if (!other) {
      peers = Peers.open<Message>(swim, topic, {
        onMessage: (message, reply) => adapters.get(message.namespace)?.receive(message, reply) ?? reply?.(undefined),
        wants: (head) => adapters.get(head.namespace)?.concerns(head.target) === true,
        onLoss: (loss) => reconnectClients(adapters.values(), loss, onError),
        onError,
      });
      if (namespace.server._opts?.connectionStateRecovery)
        emitWarning(
          'socketIoAdapter does not support connectionStateRecovery: a client that reconnects gets a new session. Remove the option, and send such a client its state.',
          { code: 'ENGRAM_IGNORED_OPTION' },
        );
    }
    const adapter: NamespaceAdapter = new NamespaceAdapter(namespace, {
      peers,
      clock: partsOf(swim.host).backgroundClock,
      async close() {
        if (adapters.get(namespace.name) !== adapter) return;
        adapters.delete(namespace.name);
        if (adapters.size === 0) await peers.close();
      },
    });
    adapters.set(namespace.name, adapter);
    return adapter;
  };
}

/** A client reconnects when its transport closes, whereas after `disconnect` it would stay away. */
function reconnectClients(
  adapters: Iterable<NamespaceAdapter>,
  { reason, untilMs = Infinity, isAtStart = false }: Loss,
  onError: (error: unknown) => void,
): void {
  const connections = new Set([...adapters].flatMap((adapter) => adapter.connectionsAt(untilMs)));
  if (connections.size === 0 && isAtStart) return;
  for (const connection of connections) connection.close();
  const message = `This server of Socket.IO may have missed messages, because ${reason}. Its clients of that time were made to reconnect.`;
  onError(new EngramError('unavailable', message, { details: { clients: connections.size } }));
}

import { EngramError } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';
import { Emitter, partsOf } from '@engram/kernel/internal/node';
import type { Listenable, ServiceHost } from '@engram/kernel/node';
import type { SwimEvents, SwimNode, SwimRequests } from '@engram/swim';
import { abortable } from '../calls/abortable.js';

/**
 * The membership of a cluster node, for the requests and shared maps of your service. The node joins, leaves and closes it,
 * and owns its metadata and its one-way messages. Later releases may add members, so do not implement it.
 */
export interface ClusterSwim
  extends SwimRequests,
    Listenable,
    Pick<SwimNode<unknown>, 'name' | 'address' | 'host' | 'self' | 'members' | 'on' | 'changes'> {
  /** Resolves when each seed has answered or failed once, so that `members` has those in reach. It needs no majority. */
  joined(options?: { readonly signal?: AbortSignal }): Promise<void>;
}

export function clusterSwim(swim: SwimNode<unknown>, host: ServiceHost, joined: () => Promise<void>): ClusterSwim {
  const { clock } = partsOf(host);
  // A refusal needs no I/O, so a loop that retries at once would keep the event loop from ever renewing a lease.
  const rejectNextTurn = (error: unknown): Promise<never> =>
    new Promise((_resolve, reject) => clock.soon(() => reject(error)));
  const emitter = new Emitter<SwimEvents<unknown>>((type, listener) => {
    if (type !== 'message') return swim.on(type, listener);
    throw new EngramError('invalid_argument', 'The one-way messages of this membership belong to the cluster node.', {
      hint: 'Use request and handle.',
    });
  });
  const members: Omit<ClusterSwim, 'on' | keyof Listenable> = {
    name: swim.name,
    get address() {
      return swim.address;
    },
    host,
    get self() {
      return swim.self;
    },
    get members() {
      return swim.members;
    },
    async joined(options = {}) {
      checkOptions('joined', options, { signal: true });
      return abortable(options.signal, joined);
    },
    changes: (options) => swim.changes(options),
    handle: (handler, options) => swim.handle(handler, options),
    request: (member, bytes, options) => swim.request(member, bytes, options).catch(rejectNextTurn),
    // A query that every member refuses resolves.
    query: (bytes, options) => swim.query(bytes, options).finally(() => new Promise<void>((end) => clock.soon(end))),
    rttMs: (member) => swim.rttMs(member),
  };
  // `Object.assign` would read the getters once.
  return Object.defineProperties(emitter, Object.getOwnPropertyDescriptors(members)) as typeof emitter & typeof members;
}

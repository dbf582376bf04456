import type { NodeId } from '@engram/kernel';
import type { Connection } from './connection.js';

/** At most one connection for each other replica, which stays open between requests. */
export class KeptConnections {
  readonly #connections = new Map<NodeId, Connection>();

  /** Whether a connection is open, even if it is in use. */
  has(id: NodeId): boolean {
    return this.#connections.get(id)?.isOpen === true;
  }

  get(id: NodeId): Connection | undefined {
    return this.has(id) ? this.#connections.get(id) : undefined;
  }

  /** Closes the one before, whose other end may have vanished without a word. */
  set(id: NodeId, connection: Connection): void {
    const before = this.#connections.get(id);
    this.#connections.set(id, connection);
    if (before !== connection) before?.close();
  }
}

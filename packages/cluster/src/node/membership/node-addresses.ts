import type { NodeId } from '@engram/kernel';

type Addresses = Readonly<Record<string, string>>;
type Known = ReadonlyMap<NodeId, Addresses>;

/**
 * Addresses of other nodes. An address in the map takes precedence over one from membership: otherwise a false claim
 * of one node could redirect the requests of clients. A node whose address has changed cannot update the map before
 * others reach it. So if a node cannot be reached at the address in the map, the one from membership is tried.
 */
export class NodeAddresses {
  #agreed: Known = new Map();
  #told: Known = new Map();
  readonly #moved = new Set<NodeId>();

  /** Sets the addresses in the roster of the map. */
  agreed(nodes: Known): void {
    this.#agreed = nodes;
    this.#moved.clear();
  }

  /** Sets the addresses that membership reports. */
  told(nodes: Known): void {
    this.#told = nodes;
  }

  of(node: NodeId, purpose: 'grpc' | 'http'): string | undefined {
    const [agreed, told] = [this.#agreed.get(node)?.[purpose], this.#told.get(node)?.[purpose]];
    return this.#moved.has(node) ? (told ?? agreed) : (agreed ?? told);
  }

  /** Reports that no node answers at the address, or that another one does. */
  notReached(node: NodeId, address: string): void {
    if (address !== this.of(node, 'grpc')) return;
    if (this.#moved.has(node)) this.#moved.delete(node);
    else if (this.#agreed.has(node) && this.#told.has(node)) this.#moved.add(node);
  }
}

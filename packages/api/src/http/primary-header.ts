/** Tells clients which node is the primary of a space, so that their next request need not be forwarded. */
import type { PlacementView } from '@engram/cluster/internal/node';
import type { ClusterId, NodeId, SpaceId } from '@engram/kernel';
import { fingerprintOf } from '../node-fingerprint.js';

export const primaryHeader = 'x-engram-primary';

/** Proxies refuse a response whose headers exceed 4 KB, and a session token may take half of that. */
const charactersMax = 1_024;

export class PrimaryHeader {
  readonly #self: NodeId;
  readonly #placement: PlacementView;
  readonly #addressOf: (node: NodeId) => string | undefined;
  /** By node. A process never changes its cluster. */
  readonly #fingerprints = new Map<NodeId, string>();

  /** @param addressOf The HTTP address of a node, as `host:port`. */
  constructor(self: NodeId, placement: PlacementView, addressOf: (node: NodeId) => string | undefined) {
    this.#self = self;
    this.#placement = placement;
    this.#addressOf = addressOf;
  }

  /** Identifies this node within its cluster. Undefined while it belongs to none. */
  get fingerprint(): string | undefined {
    const map = this.#placement.map();
    return map && this.#fingerprintOf(map.clusterId, this.#self);
  }

  /**
   * The value of the header: `FINGERPRINT HOST:PORT SPACE...` for each other node that is the primary of some of the spaces, joined by
   * commas. Undefined if there is none.
   */
  valueFor(spaces: Iterable<SpaceId>): string | undefined {
    const map = this.#placement.map();
    if (map === undefined) return undefined;
    const entries = new Map<NodeId, string>();
    let characters = 0;
    for (const space of spaces) {
      const primary = map.table[this.#placement.partitionOf(space)]?.primary;
      if (primary === undefined || primary === this.#self) continue;
      const address = this.#addressOf(primary);
      if (address === undefined) continue;
      const before = entries.get(primary);
      const entry = `${before ?? `${this.#fingerprintOf(map.clusterId, primary)} ${address}`} ${space}`;
      characters += entry.length - (before?.length ?? -', '.length);
      if (characters > charactersMax) break;
      entries.set(primary, entry);
    }
    return entries.size === 0 ? undefined : [...entries.values()].join(', ');
  }

  #fingerprintOf(cluster: ClusterId, node: NodeId): string {
    let fingerprint = this.#fingerprints.get(node);
    if (fingerprint === undefined) {
      fingerprint = fingerprintOf(cluster, node);
      this.#fingerprints.set(node, fingerprint);
    }
    return fingerprint;
  }
}

import type { NodeId, Random } from '@engram/kernel';
import { isAddress, type Address } from './member.js';
import type { MemberTable } from './member-table.js';

/** How often per interval the nodes of a large cluster together contact each missing address, on average. */
const contactsPerInterval = 4;

/**
 * Addresses to contact although no member is known to be alive there: unreachable seeds, dead members, and the
 * addresses of dead members that were forgotten. The attempts never stop, so every partition heals, however long it
 * lasted.
 */
export class ReconnectTargets {
  readonly #self: Address;
  readonly #addressesMax: number;
  #seeds: readonly Address[] = [];
  /** The member that answered at a seed's address. */
  readonly #owners = new Map<Address, NodeId>();
  /** Oldest first. */
  readonly #remembered = new Set<Address>();
  #wasSeedSkipped = false;

  constructor(self: Address, addressesMax: number) {
    this.#self = self;
    this.#addressesMax = addressesMax;
  }

  /** Without this node's own address. */
  get seeds(): readonly Address[] {
    return this.#seeds;
  }

  setSeeds(addresses: readonly Address[]): void {
    this.#seeds = [...new Set(addresses)]
      .filter((address) => isAddress(address) && address !== this.#self)
      .slice(0, this.#addressesMax);
    for (const address of this.#owners.keys()) if (!this.#seeds.includes(address)) this.#owners.delete(address);
  }

  answered(address: Address, by: NodeId): void {
    if (this.#seeds.includes(address)) this.#owners.set(address, by);
  }

  /**
   * Remembers the address of a forgotten member. A full list drops its oldest address, but not in favour of a
   * rumour.
   */
  remember(address: Address, isRumour: boolean): void {
    if (isRumour && this.#remembered.size >= this.#addressesMax) return;
    this.#remembered.delete(address);
    this.#remembered.add(address);
    for (const oldest of this.#remembered) {
      if (this.#remembered.size <= this.#addressesMax) return;
      this.#remembered.delete(oldest);
    }
  }

  unreachableSeeds(table: MemberTable): readonly Address[] {
    return this.#seeds.filter((seed) => {
      const owner = this.#owners.get(seed);
      return owner === undefined || !(table.reachable.has(owner) || table.get(owner)?.member.address === this.#self);
    });
  }

  /**
   * Returns a missing address, or undefined if this node makes no attempt this time. In a large cluster each node
   * tries rarely, so that a thousand nodes do not flood the address of one lost machine. The more addresses are
   * missing, the more often each node tries. Where dead members outnumber the missing seeds, those still get every second attempt.
   */
  choose(table: MemberTable, random: Random): Address | undefined {
    const seeds = this.unreachableSeeds(table);
    const addresses = [...seeds, ...this.#remembered];
    const missing = addresses.length + table.dead.size;
    if (
      missing === 0 ||
      !random.chance(Math.min(1, (contactsPerInterval * missing) / Math.max(1, table.reachable.size)))
    )
      return undefined;
    const at = random.below(missing);
    const [dead] = table.dead.pick(1, random);
    const drawn = addresses[at] ?? (dead === undefined ? undefined : table.get(dead)?.member.address);
    const skipsSeeds = seeds.length > 0 && missing > 2 * seeds.length && !seeds.some((seed) => seed === drawn);
    const chosen = skipsSeeds && this.#wasSeedSkipped ? seeds[at % seeds.length] : drawn;
    this.#wasSeedSkipped = skipsSeeds && !this.#wasSeedSkipped;
    return chosen === this.#self ? undefined : chosen;
  }
}

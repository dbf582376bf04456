import type { NodeId } from '@engram/kernel';
import type { Address, Member, MemberChange } from '../core/index.js';
import { isReachable } from '../core/membership/claims.js';
import { tooLarge } from '../core/membership/metadata.js';
import type { BroadcastEffect } from '../core/broadcasts/broadcast-core.js';

/** Reports what unequal limits cost where no call can fail. Each cause is reported once while its member runs. */
export class LimitWarnings {
  readonly #self: NodeId;
  readonly #metadataBytesMax: number;
  readonly #warn: (message: string) => void;
  readonly #forMetadata = new Set<NodeId>();
  readonly #forBroadcasts = new Set<NodeId>();
  #wasFull = false;

  constructor(self: NodeId, metadataBytesMax: number, warn: (message: string) => void) {
    this.#self = self;
    this.#metadataBytesMax = metadataBytesMax;
    this.#warn = warn;
  }

  memberChanged({ kind, member }: MemberChange): void {
    if (kind === 'member-restarted' || kind === 'member-forgotten' || !isReachable(member)) {
      this.#forMetadata.delete(member.id);
      this.#forBroadcasts.delete(member.id);
    }
    if (kind !== 'member-forgotten' && isReachable(member)) this.#checkMetadata(member);
  }

  withheld({ origin, to, bytes, bytesMax, limitedBy }: Extract<BroadcastEffect, { kind: 'withheld' }>): void {
    if (this.#forBroadcasts.has(to)) return;
    this.#forBroadcasts.add(to);
    const cause = tooLarge('its payload', bytes, bytesMax, limitedBy);
    this.#warn(
      `${to} misses a broadcast of ${origin}, because ${cause}. Raise protocol.streamBytesMax on ${limitedBy}.`,
    );
  }

  membersFull(address: Address): void {
    if (this.#wasFull) return;
    this.#wasFull = true;
    this.#warn(`${this.#self} has no room for the member at ${address}. Raise protocol.membersMax on ${this.#self}.`);
  }

  #checkMetadata({ id, metadata }: Member): void {
    if (metadata.bytesLength <= this.#metadataBytesMax || this.#forMetadata.has(id)) return;
    this.#forMetadata.add(id);
    const cause = tooLarge('a value', metadata.bytesLength, this.#metadataBytesMax, this.#self);
    this.#warn(
      `${this.#self} lacks the metadata of ${id}, because ${cause}. Raise protocol.metadataBytesMax on ${this.#self}.`,
    );
  }
}

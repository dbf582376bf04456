import type { NodeId } from '@engram/kernel';
import { commonVersion, type VersionRange } from '@engram/kernel/internal/core';
import { isReachable } from '../membership/claims.js';
import type { Address, Identity, Member } from '../membership/member.js';
import { defaultStreamBytesMax, frameReservedBytes, type ResolvedSwimOptions } from '../options.js';
import type { Terms } from './wire.js';

/** The versions of the protocol that this release speaks. docs/design/protocols.md says what each one adds. */
export const spokenVersions: VersionRange = { min: 2, max: 3 };

export function ownTerms({ streamBytesMax }: ResolvedSwimOptions): Terms {
  return { versions: spokenVersions, streamBytesMax };
}

/** A peer that tells no terms speaks version 2. */
export function hasCommonVersion(terms: Terms | undefined): boolean {
  return commonVersion(spokenVersions, terms?.versions ?? { min: 2, max: 2 }) !== undefined;
}

/** The largest payload that a peer takes. For a peer that tells no terms, the largest that it takes by default. */
export function payloadBytesMax(terms: { readonly streamBytesMax: number | undefined } | undefined): number {
  return (terms?.streamBytesMax ?? defaultStreamBytesMax) - frameReservedBytes;
}

/** A peer with which this node has no common version. */
export interface Stranger {
  readonly id: NodeId;
  readonly address: Address;
  readonly versions: VersionRange;
}

/** What the running members have told this node, in a full sync or on a connection. */
export class PeerTerms {
  /** The latest peer whose frame was refused for its versions. */
  lastStranger: Stranger | undefined;
  readonly #memberOf: (id: NodeId) => Member | undefined;
  readonly #told = new Map<NodeId, { readonly generation: number; readonly terms: Terms }>();
  /** No member has ever told a lower limit of payloads. */
  #lowestBytes = Infinity;

  constructor(memberOf: (id: NodeId) => Member | undefined) {
    this.#memberOf = memberOf;
  }

  /** Undefined unless the running process of this member has told its terms. */
  of(id: NodeId): Terms | undefined {
    const told = this.#told.get(id);
    return told && this.#runs(id, told.generation) ? told.terms : undefined;
  }

  /** A member that is known not to take a payload of this size. */
  tooSmallFor(bytes: number): NodeId | undefined {
    if (bytes <= this.#lowestBytes) return undefined;
    for (const [id, { terms }] of this.#told) if (bytes > payloadBytesMax(terms) && this.of(id)) return id;
    return undefined;
  }

  /** Has no effect unless this process is a running member, so the number of members bounds the RAM. */
  learn({ id, generation }: Pick<Identity, 'id' | 'generation'>, terms: Terms | undefined): void {
    if (!this.#runs(id, generation)) return;
    if (!terms) return this.forget(id);
    this.#told.set(id, { generation, terms });
    this.#lowestBytes = Math.min(this.#lowestBytes, payloadBytesMax(terms));
  }

  /** Two starts within a second share a generation, so terms are also forgotten when their member ends or fails to respond. */
  forget(id: NodeId): void {
    this.#told.delete(id);
  }

  #runs(id: NodeId, generation: number): boolean {
    const member = this.#memberOf(id);
    return member?.generation === generation && isReachable(member);
  }
}

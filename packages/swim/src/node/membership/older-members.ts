import { EngramError, type ClusterId, type NodeId } from '@engram/kernel';
import type { VersionRange } from '@engram/kernel/internal/core';
import type { Member, MemberChange, SwimCore } from '../../core/index.js';
import { isReachable } from '../../core/membership/claims.js';
import { noCommonVersion } from '../../core/requests/call-errors.js';
import { decodePacket, packetHeader } from '../../core/transport/codec.js';
import { hasShortCount } from '../../core/transport/disguises.js';

export interface OlderMemberParts {
  readonly cluster: ClusterId;
  readonly core: Pick<SwimCore, 'clusterId' | 'member' | 'options'>;
  /** Called once for each process that is refused, and again if it returns from the dead. */
  readonly onRefused: (member: Member, refusal: EngramError) => void;
}

type Refused = Member & { readonly versions: VersionRange | undefined };
type Process = Pick<Member, 'id' | 'generation' | 'address'>;

/**
 * The members without a common version, which get no calls and no broadcasts from this node. They stay in the view: were
 * they dropped, each side would take the other for dead, and go on as a cluster of its own. A release before 0.8.0 tells no
 * versions, but it sends its view with the short count of items, and cannot read an update of broadcasts.
 */
export class OlderMembers {
  readonly #parts: OlderMemberParts;
  readonly #refused = new Map<NodeId, Refused>();

  constructor(parts: OlderMemberParts) {
    this.#parts = parts;
  }

  has(name: NodeId): boolean {
    const refused = this.#refused.get(name);
    return refused !== undefined && isSameProcess(refused, this.#parts.core.member(name));
  }

  /** The error of a request or a message to this member. Undefined unless it is refused. */
  refusalOf(name: NodeId): EngramError | undefined {
    return this.has(name) ? refusal(this.#refused.get(name)!) : undefined;
  }

  /** Throws if a running member is refused. */
  check(): void {
    for (const [name, member] of this.#refused) if (this.has(name)) throw refusal(member);
  }

  /** Must be called after the core has handled a frame. */
  seeFrame(bytes: Uint8Array): void {
    if (!hasShortCount(bytes)) return;
    const { cluster, core } = this.#parts;
    const outcome = decodePacket(bytes, packetHeader(cluster, core.clusterId), 'stream', core.options);
    if (outcome.kind !== 'packet' || outcome.packet.terms) return;
    const { from, messages } = outcome.packet;
    // A view comes with its sender's own claim. The opening of a connection has the short count too, but no claim.
    for (const message of messages) {
      const isOwnClaim = message.kind === 'claim' && message.id === from.id && message.generation === from.generation;
      if (isOwnClaim) this.refuse(message);
    }
  }

  /** Has no effect unless this process is the running member of its name. */
  refuse(older: Process, versions?: VersionRange): void {
    const member = this.#parts.core.member(older.id);
    if (!member || !isSameProcess(older, member) || this.has(member.id)) return;
    const refused = { ...member, versions };
    this.#refused.set(member.id, refused);
    this.#parts.onRefused(member, refusal(refused));
  }

  memberChanged({ kind, member }: MemberChange): void {
    const refused = this.#refused.get(member.id);
    if (refused && (kind === 'member-forgotten' || !isSameProcess(refused, member))) this.#refused.delete(member.id);
  }
}

/** Two starts within a second share a generation, so an end or another address counts too. */
function isSameProcess({ generation, address }: Process, now: Member | undefined): boolean {
  return now !== undefined && isReachable(now) && now.generation === generation && now.address === address;
}

function refusal({ id, address, versions }: Refused): EngramError {
  if (versions) return noCommonVersion({ id, address, versions });
  return new EngramError(
    'precondition_failed',
    `${id} at ${address} runs a release of @engram/swim before 0.8.0, and this release works only beside 0.9.0 and later`,
    {
      hint: 'Upgrade all members to 0.9.0 first, or stop all members and start the new release on each.',
      details: { member: id, mayHaveRun: false },
    },
  );
}

import { msBetween, type Instant } from '@engram/kernel';
import { incarnationMax, isSameIdentity, type Address, type Identity, type Member } from './member.js';
import type { MemberRecord } from './member-table.js';
import type { MemberChange } from '../messages.js';
import { claimedMetadata } from './metadata.js';
import type { Claim } from '../transport/wire.js';

/** A claim with only the identity, the address and the state. */
export function claimOf(
  { id, address, generation, incarnation }: Pick<Member, 'id' | 'address' | 'generation' | 'incarnation'>,
  state: Member['state'],
): Claim {
  return { kind: 'claim', id, address, generation, incarnation, state, by: undefined, ageS: 0, metadata: undefined };
}

/** A claim with everything that this node knows about a member. */
export function claimOfRecord(record: MemberRecord, metadataInlineBytesMax: number, now: Instant): Claim {
  const { member, by, metadataHash } = record;
  const isOver = member.state === 'dead' || member.state === 'left';
  return {
    ...claimOf(member, member.state),
    by,
    ageS: isOver ? Math.floor(ageMs(record, now) / 1_000) : 0,
    metadata:
      member.state === 'alive' ? claimedMetadata(member.metadata, metadataInlineBytesMax, metadataHash) : undefined,
  };
}

/** The lowest identity that is higher than this one. */
export function nextIdentity({
  generation,
  incarnation,
}: Pick<Identity, 'generation' | 'incarnation'>): Pick<Identity, 'generation' | 'incarnation'> {
  return incarnation < incarnationMax
    ? { generation, incarnation: incarnation + 1 }
    : { generation: generation + 1, incarnation: 0 };
}

/** An address belongs to an identity: only a higher identity may change it. */
export function addressOf(claim: Claim, known: Member): Address {
  return isSameIdentity(claim, known) ? known.address : claim.address;
}

/** The kind of change from `before` to `after`, where `after` is alive or has left. */
export function admissionOf(before: Member | undefined, after: Member): MemberChange['kind'] {
  if (after.state === 'left') return 'member-left';
  if (!before || !isReachable(before)) return 'member-joined';
  if (before.generation !== after.generation) return 'member-restarted';
  return before.state === 'suspect' ? 'member-recovered' : 'member-updated';
}

export function isReachable({ state }: Pick<Member, 'state'>): boolean {
  return state === 'alive' || state === 'suspect';
}

/**
 * Milliseconds since the member entered its state: its age when this node learnt the state, plus the time since
 * then.
 */
export function ageMs({ since, agedMs }: MemberRecord, now: Instant): number {
  return agedMs + msBetween(since, now);
}

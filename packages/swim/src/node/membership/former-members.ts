import { msBetween, type Instant, type NodeId } from '@engram/kernel';
import type { MemberChange } from '../../core/index.js';

/** A claim gives its age in whole seconds, so a departure seems up to this much later than it was. */
const ageResolutionMs = 1_000;

/**
 * Recognizes the changes of members that left before this node met the cluster. The core needs their tombstones, but the
 * application never knew them. A member that left later is reported even if it was never seen alive, because it may have sent
 * requests or broadcasts.
 */
export class FormerMembers {
  readonly #reported = new Set<NodeId>();
  #metAt: Instant | undefined;

  /**
   * Must be called for each change of another member, in order.
   * @param ageMs For how long the member has been in its state.
   */
  concerns({ kind, member }: MemberChange, ageMs: number, now: Instant): boolean {
    this.#metAt ??= now;
    if (kind === 'member-forgotten') return !this.#reported.delete(member.id);
    const isStranger = kind === 'member-left' && !this.#reported.has(member.id);
    if (isStranger && msBetween(this.#metAt, now) - ageMs < ageResolutionMs) return true;
    this.#reported.add(member.id);
    return false;
  }
}

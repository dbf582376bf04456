import type { NodeId } from '@engram/kernel';
import type { MemberChange } from '../../core/index.js';

/** The weight of a new sample. A member is probed rarely, so it is higher than the eighth that TCP uses. */
const weight = 0.25;

/** The smoothed round-trip time of each reachable member. */
export class RoundTrips {
  readonly #ms = new Map<NodeId, number>();

  get(name: NodeId): number | undefined {
    return this.#ms.get(name);
  }

  observe(name: NodeId, ms: number): void {
    const known = this.#ms.get(name) ?? ms;
    this.#ms.set(name, known + weight * (ms - known));
  }

  memberChanged({ kind, member }: MemberChange): void {
    const isSameProcess = kind === 'member-suspect' || kind === 'member-recovered' || kind === 'member-updated';
    if (!isSameProcess) this.#ms.delete(member.id);
  }
}

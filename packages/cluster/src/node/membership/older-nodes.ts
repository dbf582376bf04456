import { after, type Clock } from '@engram/kernel';
import type { SwimMember } from '@engram/swim';
import { incompatibleRelease, isSharedVersion } from './incompatible-release.js';
import type { MemberMetadata } from './member-metadata.js';

export interface OlderNodeParts {
  /** Whether the SWIM of a member is of 0.5.0 or earlier. Rejects if the member does not respond. */
  readonly isOlderMember: (name: string) => Promise<boolean>;
  readonly clock: Clock;
  /** Called when `releaseOf` is worth calling again. */
  readonly onChanged: () => void;
}

/** What one process has answered. It counts as a later release until then. */
interface Answer {
  readonly generation: number;
  isOlder: boolean;
}

const retryMs = 1_000;

/** Tells which members are too old. Library nodes of 0.5.0 publish the same as those of 0.6.0 and 0.7.0, so these are asked. */
export class OlderNodes {
  readonly #parts: OlderNodeParts;
  readonly #answers = new Map<string, Answer>();

  constructor(parts: OlderNodeParts) {
    this.#parts = parts;
  }

  /** The release of a member that is too old. Undefined for any other. */
  releaseOf({ name, state, generation, metadata }: SwimMember<MemberMetadata>): string | undefined {
    if (metadata === undefined) return undefined;
    const published = incompatibleRelease(metadata.version, metadata.newestFormat);
    if (published !== undefined || !isSharedVersion(metadata.version)) return published;
    const answer = this.#answers.get(name);
    if (answer?.generation === generation) return answer.isOlder ? '0.5.0' : undefined;
    if (state === 'alive') void this.#ask(name, generation);
    return undefined;
  }

  keepOnly(members: ReadonlyMap<string, unknown>): void {
    for (const name of this.#answers.keys()) if (!members.has(name)) this.#answers.delete(name);
  }

  async #ask(name: string, generation: number): Promise<void> {
    const { isOlderMember, clock, onChanged } = this.#parts;
    const answer = { generation, isOlder: false };
    this.#answers.set(name, answer);
    try {
      answer.isOlder = await isOlderMember(name);
    } catch {
      after(clock, retryMs, () => {
        if (this.#answers.get(name) === answer) this.#answers.delete(name);
        onChanged();
      });
    }
    if (answer.isOlder) onChanged();
  }
}

import type { Memory } from '../memory.js';
import { textWeights } from '../backlog/text-changes.js';
import type { SteppedReader } from '../backlog/unread-texts.js';

/** The new memories of a small space, until a turn has the time to analyse and pack them. */
export class UnpackedMemories implements SteppedReader {
  readonly memories: Memory[] = [];
  readonly owner: SteppedReader['owner'];
  readonly #pack: () => void;

  /** @param pack Takes at least the first of `memories`. */
  constructor(owner: SteppedReader['owner'], pack: () => void) {
    this.owner = owner;
    this.#pack = pack;
  }

  get texts(): SteppedReader['texts'] {
    return this;
  }

  get weight(): number {
    return this.memories.reduce((sum, { content }) => sum + Math.max(content.length, textWeights.min), 0);
  }

  get isNextShort(): boolean {
    return (this.memories[0]?.content.length ?? Infinity) <= textWeights.short;
  }

  step(): void {
    this.#pack();
  }
}

/**
 * The texts of the calls of `remember` that a client has given up when it was asked for its folders. They are not stored in its place,
 * because their project is unknown and the user may have cancelled them. The next result tells the agent instead.
 */
import { shorten } from '@engram/kernel/internal/core';
import { maskedPart } from '../secrets/index.js';
import { sentences } from './write-warnings.js';

const shownCharacters = 200;
const cause = 'because the client gave it up when it was asked for its folders';

export class LostTexts {
  /** `RootsRequests` stops asking after two in a row, and each result empties this. */
  readonly #texts = new Set<string>();
  readonly #warn: ((message: string) => void) | undefined;

  constructor(warn: ((message: string) => void) | undefined) {
    this.#warn = warn;
  }

  add(text: string): void {
    this.#texts.add(text);
    // There may be no next call.
    this.#warn?.(`a call of remember has stored nothing, ${cause}`);
  }

  /** Adds the losses to the warning of a result, once. `stored` is the text that this call has remembered, if any. */
  toldIn(result: Record<string, unknown>, stored: string | undefined): Record<string, unknown> {
    if (stored !== undefined) this.#texts.delete(stored);
    if (this.#texts.size === 0) return result;
    const losses = [...this.#texts].map(warningOfLoss);
    this.#texts.clear();
    return { ...result, warning: sentences(...losses, result['warning'] as string | undefined) };
  }
}

function warningOfLoss(text: string): string {
  const start = shorten(maskedPart(text, 0, shownCharacters + 1), shownCharacters);
  return `An earlier call of remember did not store ${JSON.stringify(start)}, ${cause}. Call it again if the text is still wanted.`;
}

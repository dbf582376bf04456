import { Random } from '@engram/kernel';
import type { Corpus } from '../corpus.js';

const tags = 50;

/** The memories of a space, and the arguments of calls to it. No text is stored twice, so no call is a repeat. */
export class Workload {
  readonly size: number;
  readonly #corpus: Corpus;
  readonly #random = Random.fromSeed('interfaces');
  #texts = 0;

  constructor(corpus: Corpus, size: number) {
    this.#corpus = corpus;
    this.size = size;
  }

  memory(index: number): { readonly id: string; readonly content: string; readonly tags: string[] } {
    return { id: `m${index}`, content: this.#corpus.memory(index).content, tags: [`t${index % tags}`] };
  }

  id(): string {
    return `m${this.#any()}`;
  }

  key(): string {
    return `k${this.#any()}`;
  }

  tag(): string {
    return `t${this.#any() % tags}`;
  }

  cue(): string {
    return this.#corpus.cue(this.#any()).text;
  }

  text(): string {
    return this.#corpus.memory(this.size + this.#texts++).content;
  }

  #any(): number {
    return this.#random.below(this.size);
  }
}

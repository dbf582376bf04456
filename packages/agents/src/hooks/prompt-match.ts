/** Whether a memory says nearly what a prompt says. */
import { filePrefixIn } from '../origins.js';
import { textKey, type Hit } from '../repeats/index.js';
import { everyday, finderOf, holdersAmong, sum, termsIn, type Terms } from './prompt-words.js';

/** A word counts fully if this few memories have it, and less and less up to `common`. */
const holders = { rare: 8, common: 400 };
const weights = { least: 0.4, everyday: 0.1 };
/** A longer prompt has half of the words of many a short memory by chance. */
const shortPromptTermsMax = 20;
const confidenceMin = 0.32;
/** Two words that are fairly rare, or more common ones. */
const closeWeightMin = 1.9;

const problem = /^(?:why|how)\b|\b(?:errors?|fail(?:s|ed|ing)?|crash(?:es|ed)?|broken|exception|panic|times? out)\b/i;

export class PromptMatch {
  readonly #asked: Terms;
  readonly #sentences: readonly Terms[];
  readonly #terms = new Map<string, Terms>();
  /** By term of the prompt: how many of the best matches have it. */
  readonly holders: ReadonlyMap<string, number>;

  constructor(prompt: string, sample: readonly Hit[]) {
    this.#asked = termsIn(prompt);
    this.#sentences = prompt.split(/[.!?]\s|[\n。！？]/).map(termsIn);
    // A text that was remembered many times is no more common for that.
    const distinct = new Map(sample.map((hit) => [textKey(hit.memory.content), hit]));
    const askedIn = finderOf(this.#asked);
    this.holders = holdersAmong([...distinct.values()].map(({ memory }) => askedIn(memory.content)));
  }

  /**
   * The memory has most words of the prompt, a short prompt has half of those of the memory, or a memory that is not
   * imported and one sentence share half of their words. Confidence alone does not tell: it is high for one rare word of a
   * short prompt, and low for every hit of a long one.
   */
  isClose(hit: Hit): boolean {
    const own = this.#termsOf(hit);
    // The documents of a project have its common words in every combination.
    const isImported = filePrefixIn(hit.memory.id) !== undefined;
    const sharesEnough = (terms: Terms, least: number): boolean => {
      const shared = [...own].filter((term) => terms.has(term));
      return shared.length >= least && sum(shared, (term) => this.#weightOf(term)) >= (isImported ? closeWeightMin : 1);
    };
    const half = Math.max(3, own.size / 2);
    if (this.#asked.size <= shortPromptTermsMax && sharesEnough(this.#asked, half)) return true;
    const matches = (sentence: Terms) => sharesEnough(sentence, Math.max(half, sentence.size / 2));
    // Among thousands of notes, one matches some sentence of a pasted plan or log.
    if (!isImported && this.#sentences.some(matches)) return true;
    // A long memory has any two words by chance.
    const least = Math.max(own.size <= 10 ? 2 : 3, 0.6 * this.#asked.size);
    return hit.confidence >= confidenceMin && sharesEnough(this.#asked, least);
  }

  /** An old order or report is of no use. The answer to a problem is, when nearly the same problem comes up again. */
  asksAgain({ memory }: Hit): boolean {
    const request = /^User: ([^]{1,1000}?)\n\nAssistant: /.exec(memory.content)?.[1];
    if (request === undefined || !problem.test(request)) return false;
    const own = termsIn(request);
    const shared = this.#shared(own);
    const isAlike = shared.length >= 0.7 * Math.sqrt(own.size * this.#asked.size);
    return isAlike && sum(shared, (term) => this.#weightOf(term)) >= closeWeightMin;
  }

  #weightOf(term: string): number {
    if (everyday.has(term)) return weights.everyday;
    const rarity = Math.log(holders.common / (this.holders.get(term) ?? 1)) / Math.log(holders.common / holders.rare);
    return Math.max(weights.least, Math.min(1, rarity));
  }

  #shared(own: Terms): string[] {
    return [...own].filter((term) => this.#asked.has(term));
  }

  #termsOf({ memory: { id, content } }: Hit): Terms {
    if (!this.#terms.has(id)) this.#terms.set(id, termsIn(content));
    return this.#terms.get(id)!;
  }
}

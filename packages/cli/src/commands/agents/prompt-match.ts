/** How well a memory matches a prompt. The numbers are tuned with `npm run bench -- agent-commands --cases`. */
import { textStart } from '@engram/kernel';
import { analyse } from '@engram/memory/core';
import { filePrefixIn } from '@engram/api/origins';
import { hasTaskWords, taskWordsLabel, textKey, type Hit } from '@engram/api/repeats';
import { everydayWords } from './everyday-words.js';

type Terms = ReadonlySet<string>;

/** A pasted file or log says little about what is asked, and would take long to search for. */
export const charactersMax = 4_000;

/** A word counts fully if this few memories have it, and less and less up to `common`. */
const holders = { rare: 8, common: 400 };
const weights = { least: 0.4, everyday: 0.1, everydayInFact: 0.5, everydayInLength: 0.25 };
const factScoreMin = 0.065;
/** A fact that names the words of its tasks has more words that a prompt can share by chance. */
const taskWordsFactor = 1.15;
/** A longer prompt has half of the words of many a short memory by chance. */
const shortPromptTermsMax = 20;
const confidenceMin = 0.32;
/** Two words that are fairly rare, or more common ones. */
const closeWeightMin = 1.9;

const problem = /^(?:why|how)\b|\b(?:errors?|fail(?:s|ed|ing)?|crash(?:es|ed)?|broken|exception|panic|times? out)\b/i;

export const termsOf = (text: string): readonly string[] => analyse(text).terms;

const everyday: Terms = new Set(termsOf(everydayWords));
const label: Terms = new Set(termsOf(taskWordsLabel));
/** A small number or a single letter is mostly that of an item in a list. */
const isSubject = (term: string): boolean => !everyday.has(term) && !/^(?:\d\d?|[a-z])$/.test(term);
const termsIn = (text: string): Terms => new Set(termsOf(textStart(text, charactersMax)));

export class PromptMatch {
  readonly #asked: Terms;
  readonly #sentences: readonly Terms[];
  readonly #terms = new Map<string, Terms>();
  /** By term of the prompt: how many of the best matches have it, and how many of the facts. */
  readonly #inSample: ReadonlyMap<string, number>;
  readonly #inFacts: ReadonlyMap<string, number>;

  static hasSubject(prompt: string): boolean {
    return termsOf(prompt).some(isSubject);
  }

  constructor(prompt: string, sample: readonly Hit[], facts: readonly Hit[]) {
    this.#asked = termsIn(prompt);
    this.#sentences = prompt.split(/[.!?]\s|[\n。！？]/).map(termsIn);
    this.#inSample = this.#holdersAmong(sample);
    this.#inFacts = this.#holdersAmong(facts);
  }

  /**
   * From 1 on, a fact is worth adding. One rare word does that for a short prompt, unless many facts have it. A fact names its
   * subject first and its reasons later, so its first words count most.
   */
  strengthOfFact(hit: Hit): number {
    const own = [...this.#termsOf(hit)];
    const namesTasks = hasTaskWords(hit.memory.content);
    const shared = this.#shared(this.#termsOf(hit)).filter((term) => !(namesTasks && label.has(term)));
    if (!shared.some(isSubject)) return 0;
    const weight = sum(shared, (term) => this.#weightInFact(term) / (1 + own.indexOf(term)) ** 0.25);
    const length = sum([...this.#asked], (term) => (everyday.has(term) ? weights.everydayInLength : 1));
    // In a small space, the words that no memory has outweigh all others in the confidence.
    const confidence = Math.max(hit.confidence, (0.7 * sum(shared, (term) => this.#weightOf(term))) / length);
    const least = factScoreMin * (namesTasks ? taskWordsFactor : 1);
    return (weight * confidence) / Math.sqrt(length + 5) / least;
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
    const rarity = Math.log(holders.common / (this.#inSample.get(term) ?? 1)) / Math.log(holders.common / holders.rare);
    return Math.max(weights.least, Math.min(1, rarity));
  }

  #weightInFact(term: string): number {
    const commonness = Math.max(1, (this.#inSample.get(term) ?? 1) / holders.rare) ** 0.25;
    return (isSubject(term) ? 1 : weights.everydayInFact) / commonness / Math.sqrt(this.#inFacts.get(term) ?? 1);
  }

  #shared(own: Terms): string[] {
    return [...own].filter((term) => this.#asked.has(term));
  }

  #termsOf({ memory: { id, content } }: Hit): Terms {
    if (!this.#terms.has(id)) this.#terms.set(id, termsIn(content));
    return this.#terms.get(id)!;
  }

  #holdersAmong(hits: readonly Hit[]): Map<string, number> {
    const counts = new Map<string, number>();
    // A text that was remembered many times is no more common for that.
    for (const hit of new Map(hits.map((each) => [textKey(each.memory.content), each])).values())
      for (const term of this.#shared(this.#termsOf(hit))) counts.set(term, (counts.get(term) ?? 0) + 1);
    return counts;
  }
}

const sum = (terms: readonly string[], weightOf: (term: string) => number): number =>
  terms.reduce((total, term) => total + weightOf(term), 0);

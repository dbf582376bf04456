/**
 * Chooses the facts that a prompt calls for. Each word that the two share is evidence, and the sum has to outweigh
 * what such a prompt shares with some fact by chance.
 */
import { textStart } from '@engram/kernel/internal/core';
import { hasTaskWords, statementOf, taskWordsOf } from '../repeats/index.js';
import { holdersAmong, isSubject, kindOf, sum, termsIn, termsOf, type Kind, type Terms } from './prompt-words.js';

const kindWeights: Record<Kind, number> = { routine: 0.3, everyday: 0.55, general: 0.65, specific: 1 };
const factors = {
  /** Such a fact has more words that a prompt can share by chance. */
  namesTasks: 0.65,
  /** A reply or a question is mostly about the work under way. */
  reply: 0.5,
  question: 0.6,
  /** Without notes, the common words of the project look rare. */
  withoutNotes: 0.5,
};
/** How fast evidence falls as each of these grows. */
const exponents = {
  notesWithWord: 0.4,
  factsWithWord: 0.65,
  placeInFact: 0.4,
  factLength: 0.3,
  promptLength: 2.3,
};
/** What a fact gains if it has all subjects of the prompt. */
const coverageBonus = 0.5;
/** A fact with this many subjects of a question may be its answer. */
const answerSubjectsMin = 3;
/** Without notes the bar is higher, and a second fact about a subject would silence both. So this many count as one. */
const factsOfOneSubject = 2;
const strengthMin = 0.26;
/** A further fact needs this share of the strength of the best. */
const furtherShare = 0.9;
/** To the words of the first line, whatever is pasted below it counts as this many. */
const pastedLength = 8;
const factCharactersMax = 1_000;

const reply =
  /^\W*(?:yes|yeah|yep|yup|no|nope|ok|okay|but|and|or|so|oh|ah|hm+|also|well|sure|wait|actually|cool|great|right)\b/i;
const question = /\?(?!\w)|？/;

interface Fact {
  readonly text: string;
  /** Where each term first occurs. A fact names its subject first, and its reasons later. */
  readonly places: ReadonlyMap<string, number>;
  readonly namesTasks: boolean;
}

/**
 * The texts that are worth adding, the best first.
 *
 * @param holders By term of the prompt, how many of its best matches have it. Undefined if all of those are facts.
 */
export function factsFor(
  text: string,
  texts: readonly string[],
  holders: ReadonlyMap<string, number> | undefined,
  isShown: (text: string) => boolean,
): string[] {
  const prompt = new Prompt(text);
  const facts = texts.map(readFact);
  const factsWith = holdersAmong(facts.map(({ places }) => places.keys()));
  const evidenceOf = (term: string, { places }: Fact, coverage: number): number =>
    prompt.weightOf(term) /
    Math.max(1, factsWith.get(term)! / (holders === undefined ? factsOfOneSubject : 1)) ** exponents.factsWithWord /
    (1 + (holders?.get(term) ?? 0) / 8) ** exponents.notesWithWord /
    (1 + places.get(term)!) ** exponents.placeInFact /
    (1 + (prompt.lengthAround(term) * (1 - coverage) ** 2) / 20) ** exponents.promptLength;
  const strengthOf = (fact: Fact): number => {
    const shared = prompt.sharedWith(fact);
    const subjects = shared.filter(isSubject).length;
    if (subjects === 0) return 0;
    // Only the part of a prompt that the fact does not cover speaks against it.
    const coverage = subjects / prompt.subjects.length;
    const factor =
      prompt.factorFor(subjects) * (1 + coverageBonus * coverage) * (fact.namesTasks ? factors.namesTasks : 1);
    return (
      (factor * sum(shared, (term) => evidenceOf(term, fact, coverage))) /
      Math.max(1, fact.places.size / 12) ** exponents.factLength
    );
  };
  const ranked = facts
    .filter((fact) => !isShown(fact.text))
    .map((fact) => ({ fact, strength: strengthOf(fact) }))
    .sort((a, b) => b.strength - a.strength);
  const least = strengthMin / (holders === undefined ? factors.withoutNotes : 1);
  return ranked
    .filter(({ strength }) => strength >= Math.max(least, furtherShare * ranked[0]!.strength))
    .map(({ fact }) => fact.text);
}

class Prompt {
  readonly subjects: readonly string[];
  readonly #isReply: boolean;
  readonly #asks: boolean;
  readonly #terms: Terms;
  readonly #firstLine: Terms;
  readonly #lengths: { readonly whole: number; readonly firstLine: number };
  /** In "commit and push", the routine is the subject. */
  readonly #ordersRoutine: boolean;

  constructor(text: string) {
    this.#terms = termsIn(text);
    this.#firstLine = termsIn(text.trim().split('\n', 1)[0]!);
    this.#lengths = { whole: lengthOf(this.#terms), firstLine: lengthOf(this.#firstLine) };
    this.subjects = [...this.#terms].filter(isSubject);
    this.#isReply = reply.test(text);
    this.#asks = question.test(text);
    this.#ordersRoutine = !this.#asks && this.subjects.every((term) => kindOf(term) === 'routine');
  }

  factorFor(sharedSubjects: number): number {
    const asksOther = this.#asks && sharedSubjects < answerSubjectsMin;
    return (this.#isReply ? factors.reply : 1) * (asksOther ? factors.question : 1);
  }

  lengthAround(term: string): number {
    const { whole, firstLine } = this.#lengths;
    return this.#firstLine.has(term) && isSubject(term) ? Math.min(whole, firstLine + pastedLength) : whole;
  }

  sharedWith({ places }: Fact): string[] {
    return [...places.keys()].filter((term) => this.#terms.has(term));
  }

  weightOf(term: string): number {
    const kind = kindOf(term);
    return kindWeights[kind === 'routine' && this.#ordersRoutine ? 'general' : kind];
  }
}

/** Short terms are mostly the small words of other languages, or the characters of a script without blanks. */
const lengthOf = (terms: Terms): number => sum(terms, (term) => (!isSubject(term) ? 0.25 : term.length <= 2 ? 0.5 : 1));

function readFact(text: string): Fact {
  const start = textStart(statementOf(text), factCharactersMax);
  const places = new Map([...termsIn(start)].map((term, at) => [term, at]));
  for (const term of termsOf(taskWordsOf(text))) places.set(term, 0);
  return { text, places, namesTasks: hasTaskWords(text) };
}

/** Texts that say nearly the same are often two versions of one fact, whose writer has not marked the correction. */
import { textStart } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { filePrefixIn, isOfChat, type Project } from '../origins.js';
import { areOfTwoProjects, textKey, type Copy } from './copies.js';
import type { Found, Hit, Search } from './search.js';
import { statementOf } from './task-words.js';

/** The index terms of a text. */
export type TermsOf = (text: string) => readonly string[];

/** Of the terms of the shorter text, and of the longer one. */
const sharedShares = { shorter: 0.6, longer: 1 / 3 };
/** A later version is often longer, which costs evidence. It comes first with this share of that of the earlier one. */
const evidenceShare = 0.6;
const comparedMax = 25;
const comparedCharactersMax = 2_000;

/** Tells whether a text is close to this one. */
export function closenessTo(content: string, termsOf: TermsOf): (other: string) => boolean {
  const own = termsIn(statementOf(content), termsOf);
  const isClose = (other: string): boolean => {
    const terms = termsOf(textStart(statementOf(other), comparedCharactersMax));
    // Most texts share too few terms even with their repetitions.
    const sharedAtMost = terms.filter((term) => own.has(term)).length;
    return sharedAtMost >= sharedShares.longer * own.size && areClose(own, new Set(terms));
  };
  const judged = new Map<string, boolean>();
  return (other) => judged.getOrInsertComputed(other, isClose);
}

/** Of close texts that match about equally well, the later one gets the better score, if it has the same words of the cue. */
export function laterFirst<Answer extends Found>(
  search: Search<Answer>,
  termsOf: TermsOf,
  project?: Project,
): Search<Answer> {
  return async (cue, limit) => {
    const answer = await search(cue, limit);
    if (!cue.text?.trim()) return answer;
    const best = answer.memories.slice(0, comparedMax);
    const ranked = best.map((hit) => {
      let terms: ReadonlySet<string> | undefined;
      return { hit, terms: () => (terms ??= termsIn(hit.memory.content, termsOf)) };
    });
    const asked = [...termsIn(cue.text, termsOf)];
    const order: typeof ranked = [];
    for (const next of ranked) {
      const at = order.findIndex(
        ({ hit, terms }) =>
          mayOutdate(next.hit, hit, project) &&
          areClose(next.terms(), terms()) &&
          asked.every((term) => next.terms().has(term) || !terms().has(term)),
      );
      order.splice(at === -1 ? order.length : at, 0, next);
    }
    const memories = order.map(({ hit }, at) => ({ ...hit, score: best[at]!.score }));
    return { ...answer, memories: [...memories, ...answer.memories.slice(comparedMax)] };
  };
}

function mayOutdate(later: Hit, earlier: Hit, project: Project | undefined): boolean {
  return (
    later.memory.whenMs > earlier.memory.whenMs &&
    later.context !== true &&
    (!isOfChat(later.memory.id) || isOfChat(earlier.memory.id)) &&
    evidenceOf(later) >= evidenceShare * evidenceOf(earlier) &&
    !areOfTwoProjects(later.memory, earlier.memory, project) &&
    !areOfOneImport(later.memory, earlier.memory) &&
    textKey(later.memory.content) !== textKey(earlier.memory.content)
  );
}

/** The notes of a file share their headings, and an import stores its files in any order. A date in a file counts. */
function areOfOneImport(a: Copy, b: Copy): boolean {
  const isUndated = ({ id, whenMs }: Copy): boolean => id.startsWith('note') && whenMs % 1_000 !== 0;
  const [source, other] = [a, b].map(({ metadata }) => metadata?.[metadataKeys.source]);
  return (isUndated(a) && isUndated(b)) || (filePrefixIn(a.id) !== undefined && source === other);
}

const evidenceOf = ({ score, sourceShare = 1 }: Hit): number => score / (1 - score) / sourceShare;

function termsIn(content: string, termsOf: TermsOf): ReadonlySet<string> {
  return new Set(termsOf(textStart(content, comparedCharactersMax)));
}

function areClose(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  const shared = [...a].filter((term) => b.has(term)).length;
  const [fewer, more] = [Math.min(a.size, b.size), Math.max(a.size, b.size)];
  return shared >= Math.max(2, sharedShares.shorter * fewer, sharedShares.longer * more);
}

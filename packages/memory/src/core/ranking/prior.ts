import { isQuestion } from '../text/analysis.js';
import { stopWords } from '../text/english.js';
import { withLastResult } from '../last-result.js';
import type { MemoryTable } from '../table/memory-table.js';
import { traits } from '../table/traits.js';
import type { ResolvedRecallTuning } from '../options.js';
import type { OrdinalSet } from '../ordinal-set.js';
import { holdsAny } from '../postings/holders.js';

/** The factor for the evidence of a memory, in [0,1], by the kind of the memory. */
export type Prior = (ordinal: number) => number;

/** All kinds count the same. */
export const noPrior: Prior = () => 1;

/**
 * How likely a memory is the answer before its words are compared: a document prior (Kraaij, Westerveld & Hiemstra
 * 2002). The answer to a question is rarely a question, and in a conversation it often states when something happened. If a cue names a
 * tag ("What did Anna paint?" and the tag "anna"), memories that have only other tags are rarely the answer. A memory
 * without tags is not reduced for that.
 *
 * @param members Those of the filter. The prior of any other memory may be wrong.
 */
export function priorOf(
  table: MemoryTable,
  tuning: ResolvedRecallTuning,
  text: string | undefined,
  members?: OrdinalSet,
): Prior {
  if (text === undefined) return noPrior;
  const asks = isQuestion(text);
  const question = asks ? tuning.questionShare : 1;
  const undated = asks ? 1 - (1 - tuning.undatedShare) * table.conversationShare : 1;
  const hasNamedTag = namedTagsOf(table, text, members);
  if (!asks && hasNamedTag === undefined) return noPrior;
  return (ordinal) => {
    const kind = table.traits(ordinal);
    return (
      ((kind & traits.asks) !== 0 ? question : 1) *
      ((kind & traits.tellsWhen) === 0 ? undated : 1) *
      (hasNamedTag !== undefined && (kind & traits.isTagged) !== 0 && !hasNamedTag(ordinal) ? tuning.otherTagsShare : 1)
    );
  };
}

const writtenWord = /[\p{L}\p{N}\p{M}_-]+/gu;
const writtenWords = withLastResult((text) => {
  const words = new Set<string>();
  for (const word of text.match(writtenWord) ?? []) words.add(word).add(word.toLowerCase());
  return [...words];
});

/**
 * Whether a memory has a tag that the text names, as written or in lower case; undefined if the text names no tag.
 * Stop words do not name tags: "Will it rain?" names neither "will" nor "it".
 */
function namedTagsOf(
  table: MemoryTable,
  text: string,
  members?: OrdinalSet,
): ((ordinal: number) => boolean) | undefined {
  const tags = writtenWords(text)
    .filter((word) => table.vocabulary.find('tag', word) !== undefined && !stopWords.includes(word))
    .map((word) => table.vocabulary.find('tag', word)!);
  return tags.length === 0 ? undefined : holdsAny(table, tags, members);
}

/** A recall in which the bulk of imports does not bury what somebody has stated on purpose. */
import { filePrefixIn, isOfChat, originKeys } from '../origins.js';
import type { Copy } from './copies.js';
import { scaled, windows, type Found, type Hit, type Search } from './search.js';

/** How much of its evidence a hit keeps. Among thousands of imported texts, some have the words of any cue by chance. */
const shares = { note: 0.4, chat: 0.3 };

const isImported = ({ memory }: Hit): boolean => filePrefixIn(memory.id) !== undefined;

/**
 * Changes only a recall that finds imported texts. Confidences stay.
 *
 * @param isForeign A memory of another project gains nothing on the notes of this one.
 */
export function statedFirst<Answer extends Found>(
  search: Search<Answer>,
  isForeign: (memory: Copy) => boolean,
): Search<Answer> {
  const weighted = (hit: Hit): Hit => {
    const share = isOfChat(hit.memory.id) ? shares.chat : isImported(hit) || isForeign(hit.memory) ? shares.note : 1;
    return share === 1 ? hit : { ...hit, score: scaled(hit.score, share), sourceShare: share };
  };
  return async (cue, limit) => {
    const answer = await search(cue, limit);
    const { text } = cue;
    if (!text?.trim() || !answer.memories.some(isImported)) return answer;
    const hits = new Map(answer.memories.map((hit) => [hit.memory.id, weighted(hit)]));
    const least = answer.memories[limit - 1]?.score ?? 0;
    // Imports may have filled the recall. No filter finds what was stated outside a project, so that takes a longer one.
    if (least > 0 && 2 * [...hits.values()].filter(({ score }) => score >= least).length < limit) {
      const remembered = { ...cue, metadata: { ...cue.metadata, [originKeys.remembered]: true } };
      const more = [search(remembered, limit), ...(limit < windows[1] ? [search(cue, windows[1])] : [])];
      for (const { memories } of await Promise.all(more))
        for (const hit of memories) if (!hits.has(hit.memory.id)) hits.set(hit.memory.id, weighted(hit));
    }
    return { ...answer, memories: [...hits.values()].sort((a, b) => b.score - a.score).slice(0, limit) };
  };
}

/** Which hits of a recall are worth the words that they cost an agent. */
import { metadataKeys } from '@engram/memory/choices';
import type { Copy } from '../repeats/copies.js';
import type { Hit } from '../repeats/search.js';

/** A share of the best hit, not a fixed value: all hits of a long query, such as a stack trace, have a low confidence. */
const leastShare = 0.25;
const question = /\?(\s|$)|[？؟]/;
const replyMsMax = 600_000;

export function isUseful(hit: Hit, chosen: readonly Hit[], found: readonly Hit[]): boolean {
  if (hit.context !== true) return chosen.every(({ confidence }) => hit.confidence >= leastShare * confidence);
  // A node gives neighbours little weight in a space of notes, so there they stay below this score.
  return chosen.some(
    (match) =>
      match.context !== true && hit.score >= leastShare * match.score && isReply(hit.memory, match.memory, found),
  );
}

/** Whether a memory directly follows a question, and is not known to be the next note of the same author. */
function isReply(reply: Copy, asking: Copy, found: readonly Hit[]): boolean {
  const author = asking.metadata?.[metadataKeys.writtenBy];
  return (
    follows(reply, asking) &&
    reply.whenMs - asking.whenMs <= replyMsMax &&
    (author === undefined || author !== reply.metadata?.[metadataKeys.writtenBy]) &&
    question.test(asking.content) &&
    !found.some(({ memory }) => follows(memory, asking) && follows(reply, memory))
  );
}

const follows = (a: Copy, b: Copy): boolean => (a.whenMs === b.whenMs ? a.id > b.id : a.whenMs > b.whenMs);

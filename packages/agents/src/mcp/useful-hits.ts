/** Which hits of a recall are worth the words that they cost an agent. */
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { isStandIn } from '../origins.js';
import type { Copy } from '../repeats/copies.js';
import type { Hit } from '../repeats/search.js';

/** A share of the best hit, not a fixed value: all hits of a long query, such as a stack trace, have a low confidence. */
const leastShare = 0.25;
const question = /\?(\s|$)|[？؟]/;
const replyMsMax = 600_000;
/** Whoever stores a question together with its answer does so at once. */
const ownReplyMsMax = 10_000;
const answerOpening =
  /^\W*(?:(?:because|due to|caused by|turn(?:s|ed) out|it|that['’]s|that (?:is|was)|the (?:answer|reason|cause|fix|solution))\b|(?:yes|no)(?:[,.!:;]|\s[-–—]|$)|(?:a|answer|reason|cause|fix|solution):)/i;

export function isUseful(hit: Hit, chosen: readonly Hit[], found: readonly Hit[]): boolean {
  if (isStandIn(hit.memory.id)) return false;
  if (hit.context !== true) return chosen.every(({ confidence }) => hit.confidence >= leastShare * confidence);
  return chosen.some(
    (match) =>
      match.context !== true && hit.score >= leastShare * match.score && isReply(hit.memory, match.memory, found),
  );
}

/** Whether a memory directly follows a question, and is plausibly its answer. */
function isReply(reply: Copy, asking: Copy, found: readonly Hit[]): boolean {
  const author = asking.metadata?.[metadataKeys.writtenBy];
  return (
    follows(reply, asking) &&
    reply.whenMs - asking.whenMs <= replyMsMax &&
    (author === undefined || author !== reply.metadata?.[metadataKeys.writtenBy] || isOwnReply(reply, asking)) &&
    question.test(asking.content) &&
    !found.some(({ memory }) => follows(memory, asking) && follows(reply, memory))
  );
}

/** The next note of the same author may as well be about something else. */
function isOwnReply(reply: Copy, asking: Copy): boolean {
  const sources = [reply, asking].map(({ metadata }) => metadata?.[metadataKeys.source]);
  const [tags, askingTags] = [subjectsOf(reply), subjectsOf(asking)];
  if (tags.length > 0 && askingTags.length > 0 && !tags.some((tag) => askingTags.includes(tag))) return false;
  if (question.test(reply.content.trimEnd().slice(-1))) return false;
  if (answerOpening.test(reply.content.slice(0, 64))) return true;
  return (
    reply.whenMs - asking.whenMs <= ownReplyMsMax &&
    reply.metadata?.[metadataKeys.supersedes] === undefined &&
    (sources.includes(undefined) || sources[0] === sources[1])
  );
}

const subjectsOf = ({ tags }: Copy): readonly string[] => tags.filter((tag) => tag !== pinnedTag);

const follows = (a: Copy, b: Copy): boolean => (a.whenMs === b.whenMs ? a.id > b.id : a.whenMs > b.whenMs);

/** Chooses the memories that are added to a prompt. Nobody has asked for them, so each has to earn its place. */
import { textStart } from '@engram/kernel/internal/core';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { filePrefixIn, isOfChat, originKeys, type Project } from '../origins.js';
import {
  copyKey,
  groupBy,
  laterFirst,
  preferring,
  recallDistinct,
  relationOf,
  textKey,
  windows,
  type Hit,
  type Search,
} from '../repeats/index.js';
import { factsFor } from './fact-match.js';
import type { Note } from './project-notes.js';
import { PromptMatch } from './prompt-match.js';
import { charactersMax, isSubject, termsOf } from './prompt-words.js';

const notesMax = 3;
/** The best matches show which words of the prompt are rare in the space. */
const sampleSize = 200;
const remembered = { [originKeys.remembered]: true };

/**
 * Facts come first: what was remembered or pinned for such a moment. They have a recall of their own, so that no import buries
 * them. Other memories have to match more closely.
 */
export async function notesFor(
  search: Search,
  prompt: string,
  project: Project | undefined,
  isShown: (content: string) => boolean = () => false,
): Promise<readonly Note[]> {
  const text = textStart(prompt, charactersMax).replace(/\p{Surrogate}/gu, '\uFFFD');
  if (!termsOf(text).some(isSubject)) return [];
  const ranked = laterFirst(preferring(project, search), termsOf, project);
  const relation = ({ memory }: Hit) => relationOf(memory, project);
  // What was done in a chat was right for its own project only.
  const applies = (hit: Hit): boolean =>
    hit.context !== true && (isOfChat(hit.memory.id) ? relation(hit) === 'own' : relation(hit) !== 'other');
  const isFact = (hit: Hit): boolean => {
    const { id, tags, metadata } = hit.memory;
    if (tags.includes(pinnedTag) || metadata?.[originKeys.remembered] === true) return true;
    return filePrefixIn(id) === undefined && relation(hit) !== 'unknown';
  };
  const ofFacts = [
    { text, metadata: remembered },
    { text, tags: [pinnedTag] },
  ];
  const [sample, ...matching] = await Promise.all([
    search({ text, superseded: true }, sampleSize),
    ...ofFacts.map((cue) => ranked(cue, windows[0])),
  ]);
  const match = new PromptMatch(text, sample.memories);
  const replaced = new Set(sample.memories.map(({ memory }) => memory.metadata?.[metadataKeys.supersedes]));
  const stored = sample.memories.filter(
    ({ memory }) => memory.metadata?.[originKeys.remembered] !== true && !replaced.has(memory.id),
  );
  const candidates = [...matching.flatMap(({ memories }) => memories), ...stored].filter(
    (hit) => applies(hit) && isFact(hit),
  );
  const texts = groupBy(candidates, ({ memory }) => textKey(memory.content)).map(([best]) => best!.memory.content);
  const facts = factsFor(text, texts, sample.memories.every(isFact) ? undefined : match.holders, isShown).slice(
    0,
    notesMax,
  );
  const keys = new Set(facts.map(textKey));
  const isWanted = (hit: Hit): boolean =>
    applies(hit) &&
    !(isFact(hit) && isShown(hit.memory.content)) &&
    ((isFact(hit) && keys.has(textKey(hit.memory.content))) ||
      (isOfChat(hit.memory.id) ? match.asksAgain(hit) : match.isClose(hit)));
  const cues = [...ofFacts.filter((_, at) => matching[at]!.memories.length > 0), { text }];
  const recalls = await Promise.all(cues.map((cue) => recallDistinct(ranked, cue, { limit: notesMax, isWanted })));
  const hits = recalls.flatMap((each) => each.hits).filter(isWanted);
  return [...new Map(hits.map(({ memory }) => [copyKey(memory), memory])).values()]
    .slice(0, notesMax)
    .filter(({ content }) => !isShown(content));
}

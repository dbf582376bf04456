/** Chooses the memories that are added to a prompt. Nobody has asked for them, so each has to earn its place. */
import { textStart } from '@engram/kernel';
import { pinnedTag } from '@engram/memory/choices';
import { filePrefixIn, isOfChat, originKeys, type Project } from '@engram/api/origins';
import {
  laterFirst,
  preferring,
  recallDistinct,
  relationOf,
  windows,
  type Hit,
  type Search,
} from '@engram/api/repeats';
import type { Note } from './project-notes.js';
import { charactersMax, PromptMatch, termsOf } from './prompt-match.js';

const notesMax = 3;
/** The best matches show which words of the prompt are rare in the space. */
const sampleSize = 200;
/** A further fact needs this share of the strength of the best. */
const furtherShare = 0.9;

/**
 * Facts come first: what was remembered or pinned for such a moment. They have a recall of their own, so that no import buries
 * them. Other memories have to match more closely.
 */
export async function notesFor(search: Search, prompt: string, project: Project | undefined): Promise<readonly Note[]> {
  const text = textStart(prompt, charactersMax).replace(/\p{Surrogate}/gu, '\uFFFD');
  if (!PromptMatch.hasSubject(text)) return [];
  const ranked = laterFirst(preferring(project, search), termsOf);
  const [all, ofAgents] = [{ text }, { text, metadata: { [originKeys.remembered]: true } }];
  const [sample, remembered] = await Promise.all([
    search({ ...all, superseded: true }, sampleSize),
    ranked({ ...ofAgents, superseded: true }, windows[0]),
  ]);
  const relation = ({ memory }: Hit) => (project === undefined ? 'unknown' : relationOf(memory, project));
  const applies = (hit: Hit): boolean => hit.context !== true && relation(hit) !== 'other';
  const isFact = (hit: Hit): boolean => {
    const { id, tags, metadata } = hit.memory;
    if (tags.includes(pinnedTag) || metadata?.[originKeys.remembered] === true) return true;
    return filePrefixIn(id) === undefined && relation(hit) !== 'unknown';
  };
  const match = new PromptMatch(text, sample.memories, remembered.memories.filter(applies));
  const strengthOf = (hit: Hit): number => (applies(hit) && isFact(hit) ? match.strengthOfFact(hit) : 0);
  const least = Math.max(1, furtherShare * Math.max(...remembered.memories.map(strengthOf)));
  const isWanted = (hit: Hit): boolean =>
    strengthOf(hit) >= least || (applies(hit) && (isOfChat(hit.memory.id) ? match.asksAgain(hit) : match.isClose(hit)));
  const found = await Promise.all(
    [ofAgents, all].map((cue) => recallDistinct(ranked, cue, { limit: notesMax, isWanted })),
  );
  const hits = found.flatMap((each) => each.hits).filter((hit) => hit.correctedBy === undefined && isWanted(hit));
  return [...new Map(hits.map(({ memory }) => [memory.content, memory])).values()].slice(0, notesMax);
}

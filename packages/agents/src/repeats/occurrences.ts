/**
 * A repeat supersedes the statement that it repeats, and has a later time. So a recall of the time before the repeat would find
 * neither, although the statement was made then and still holds.
 */
import { earlierVersionsOf } from '../corrections.js';
import { groupBy } from '@engram/common/group-by';
import { inBatches } from '@engram/common/in-batches';
import type { Project } from '../origins.js';
import { textKey, type Copy } from './copies.js';
import { currentCopiesOf } from './lookalikes.js';
import { callsAtOnce, windows, type Found, type Search } from './search.js';
import { isMarked } from './marks.js';
import { areOneStatement, isStatement, statementIn } from './statements.js';

/** The limit of the recall that includes superseded memories, which may take many places. */
export const occurrencesLimit = (limit: number): number => Math.max(limit, windows[1]);

/** A recall that also finds the statements whose present version is too late for its filter. */
export function withOccurrences<Answer extends Found>(search: Search<Answer>, project?: Project): Search<Answer> {
  return async (cue, limit) => {
    const answer = await search(cue, limit);
    if (cue.beforeMs === undefined) return answer;
    const wider = await search({ ...cue, superseded: true }, occurrencesLimit(limit));
    const others = wider.memories.map(({ memory }) => memory);
    const shown = answer.memories.map(({ memory }) => memory);
    const hidden = await hiddenOccurrences(search, { shown, others }, cue.beforeMs, project);
    if (hidden.length === 0 && !wider.partial) return answer;
    const hits = [...answer.memories, ...wider.memories.filter(({ memory }) => hidden.includes(memory))];
    return { ...(answer.partial ? answer : wider), memories: hits.sort((a, b) => b.score - a.score).slice(0, limit) };
  };
}

/**
 * Of each statement that was repeated from `beforeMs` on, the latest version before that time.
 *
 * @param found The hits of a recall in one space, and the `others` of the same recall with superseded memories.
 */
export async function hiddenOccurrences(
  search: Search,
  found: { readonly shown: readonly Copy[]; readonly others: readonly Copy[] },
  beforeMs: number,
  project?: Project,
): Promise<Copy[]> {
  const shown = new Set(found.shown.map(({ id }) => id));
  const said = found.others.filter((memory) => isStatement(memory) && !shown.has(memory.id));
  const texts = groupBy(said, ({ content }) => textKey(content));
  const hidden = await inBatches(texts, callsAtOnce, async (versions) => {
    const current = await currentCopiesOf(search, versions[0]!.content);
    const latestFirst = versions.toSorted((a, b) => b.whenMs - a.whenMs);
    const later = current.filter(({ whenMs }) => whenMs >= beforeMs);
    return later.flatMap((present) => latestFirst.find((version) => continues(present, version, project)) ?? []);
  });
  return [...new Set(hidden.flat())];
}

/** A version lists only some of those before it. */
function continues(present: Copy, version: Copy, project: Project | undefined): boolean {
  if (earlierVersionsOf(present.metadata).includes(version.id)) return true;
  return isMarked(present) && areOneStatement(statementIn(present), statementIn(version), project);
}

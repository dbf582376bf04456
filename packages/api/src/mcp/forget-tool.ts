/** What the tool `forget` deletes. Its result counts all of that, and names what stays. */
import { earlierVersionsOf } from '../corrections.js';
import { inBatches } from '../in-batches.js';
import { laterValueOf, withoutVersion, type Project } from '../origins.js';
import type { TermsOf } from '../repeats/close-texts.js';
import { areOfTwoProjects, isPersonal, type Copy } from '../repeats/copies.js';
import { exchangesMentioning } from '../repeats/exchanges.js';
import { callsAtOnce, latestVersionOf, type Search } from '../repeats/search.js';
import { exchangesStating } from '../stating-exchanges.js';
import type { ToolMemories } from './memory-tools.js';
import { copiesToForget, unlessBug } from './repeated-writes.js';
import { textsOf } from './tool-results.js';
import { aboutPresentVersion, sentences, warningOfKept, warningOfMentions } from './write-warnings.js';

type Where = { readonly space?: string };
type Forgotten = { forgotten: boolean; copies?: number; exchanges?: number; warning?: string };

interface ForgetCall {
  readonly id: string;
  readonly tags: readonly string[];
  readonly where: Where;
  readonly project: Project | undefined;
}

/** @param unfiltered It also lists the exchanges that the agent may not read, which count too. */
export async function forgetWithCopies(
  memories: ToolMemories,
  unfiltered: Pick<ToolMemories, 'list'>,
  { id, tags, where, project }: ForgetCall,
  termsOf: TermsOf,
): Promise<Forgotten> {
  const search: Search = (cue, limit) => memories.recall(cue, { limit, ...where });
  const target = await memories.get(id, where);
  const copies = target && (await copiesToForget(search, target, tags));
  const going = copies?.going.map((copy) => copy.id) ?? [];
  const exchanges = await exchangesStating(unfiltered, [id, ...going], where);
  // The named one goes last, so that a call that fails can be repeated.
  await inBatches(going, callsAtOnce, (copy) => memories.forget(copy, where));
  const forgotten = await memories.forget(id, where);
  const present = await laterValueOf(id, (slot) => memories.get(slot, where));
  if (present) return { forgotten: false, warning: `Nothing was deleted. ${aboutPresentVersion(present)}` };
  const counts = {
    forgotten,
    ...(going.length > 0 && { copies: going.length }),
    ...(forgotten && exchanges.length > 0 && { exchanges: exchanges.length }),
  };
  if (target === undefined || copies === undefined) return counts;
  // The memory is gone, whatever becomes of this advice.
  const [returned, mentions = []] = await Promise.all([
    returnedVersion(memories, search, target, where).catch(unlessBug),
    exchangesMentioning(search, target, termsOf).catch(unlessBug),
  ]);
  const warning = sentences(
    warningOfKept(copies.kept, copies.isComplete, returned),
    warningOfMentions(mentions.filter((each) => isPersonal(target) || !areOfTwoProjects(each, target, project))),
  );
  return { ...counts, ...textsOf({ warning }) };
}

/** The memory that a key has now, if `id` is one of its versions. */
export async function presentVersion(memories: ToolMemories, id: string, where: Where): Promise<Copy | undefined> {
  return withoutVersion(id) === id ? undefined : memories.get(withoutVersion(id), where);
}

/** The version before a forgotten one, if no other replaces it. */
async function returnedVersion(
  memories: ToolMemories,
  search: Search,
  forgotten: Copy,
  where: Where,
): Promise<Copy | undefined> {
  for (const id of earlierVersionsOf(forgotten.metadata)) {
    const older = await memories.get(id, where);
    if (older !== undefined) return (await latestVersionOf(search, older)) === older ? older : undefined;
  }
  return undefined;
}

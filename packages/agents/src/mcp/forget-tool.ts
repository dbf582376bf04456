/** The tool `forget`. It deletes the ids that it is given with their repeats and earlier versions, and names what resembles them. */
import { distinct } from '@engram/kernel/internal/values';
import { z } from 'zod';
import { presentMemoryOf } from '../derived-memories.js';
import { inBatches } from '@engram/common/in-batches';
import { laterValueOf } from '../origins.js';
import { textKey, type Copy } from '../repeats/copies.js';
import { currentCopiesOf, lookalikesOf } from '../repeats/lookalikes.js';
import { callsAtOnce, remembering, unlessBug, type Search } from '../repeats/search.js';
import { isStatement } from '../repeats/statements.js';
import { exchangesStating } from '../stating-exchanges.js';
import { whatAForgetTakes, type Taken } from '../what-a-forget-takes.js';
import { isInReach, safeToForget } from './offered-copies.js';
import { flag, text, texts } from './tool-arguments.js';
import {
  idOf,
  loadCore,
  otherProject,
  refuseIfElsewhere,
  searchIn,
  whereOf,
  type Toolbox,
  type ToolCall,
  type Where,
} from './tool-call.js';
import { resolveNames } from './tool-names.js';
import { memory, named, textsOf } from './tool-results.js';
import { toolSchemas } from './tool-schemas.js';
import {
  aboutPresentVersion,
  forgottenAtOnceMax,
  sentences,
  warningOfCopies,
  warningOfLookalikes,
  warningOfMentions,
  warningOfSpared,
} from './write-warnings.js';

const inputs = {
  id: text(),
  also: texts(forgottenAtOnceMax - 1)
    .optional()
    .describe('Further ids'),
  dry_run: flag().optional().describe('Only say what would be deleted'),
};

const output = z.object({
  forgotten: z.boolean().describe('False if there was none'),
  would_forget: z.array(z.string()).optional(),
  copies: z
    .number()
    .optional()
    .describe('Further memories that were deleted: those of `also`, repeats and earlier versions'),
  exchanges: z.number().optional().describe('Of chats that stored it'),
  same_text: z.array(memory).optional().describe('They stay'),
  similar: z.array(memory).optional(),
  warning: z.string().optional(),
});

type Given = z.infer<z.ZodObject<typeof inputs>> & { readonly space?: string | undefined };
type Forgotten = z.infer<typeof output>;
type Advice = Pick<Forgotten, 'same_text' | 'similar' | 'warning'>;

const schemas = toolSchemas({ ...inputs, project: otherProject }, output);

export function registerForget({ server, isLocked, run }: Toolbox): void {
  server.registerTool(
    'forget',
    {
      title: 'Forget',
      description:
        'Deletes a memory and its earlier versions for good. Other records with its text stay, and are named.',
      ...schemas(isLocked),
      annotations: { readOnlyHint: false, destructiveHint: true, idempotentHint: true, openWorldHint: false },
    },
    (given, context) => run(context, given, (call) => forget(call, given)),
  );
}

async function forget(call: ToolCall, given: Given): Promise<Forgotten> {
  const { memories, reach, unfiltered } = call;
  const where = whereOf((await resolveNames(memories, { space: given.space })).space);
  const id = idOf('id', given.id);
  const ids = [id, ...(given.also ?? []).map((each) => idOf('also', each))];
  const { project } = call.reader;
  const search = remembering(searchIn(memories, where));
  const reads = { get: (each: string) => memories.get(each, where), search };
  const acrossProjects = { get: (each: string) => unfiltered.get(each, where), search };
  const mayChange = (version: Copy): Promise<boolean> => reach.has(version, where);
  const take = async (each: string): Promise<Taken> => {
    const found = await presentMemoryOf(reads, each);
    if (found !== undefined) return whatAForgetTakes(acrossProjects, found, { project, mayChange });
    await refuseIfElsewhere(call, each, where);
    return { going: [], spared: [] };
  };
  const taken = await inBatches(ids, callsAtOnce, take);
  const groups = taken.map((each) => each.going.toReversed());
  const target = groups[0]![0];
  const going = new Set(taken.toReversed().flatMap((each) => each.going.map((version) => version.id)));
  const spared = taken.flatMap((each) => each.spared).filter((version) => !going.has(version.id));
  const current = await currentAmong(search, groups);
  const advise = (): Promise<Advice> => adviceAbout(call, groups, current, spared, where);
  // The exchanges that the agent may not read go too, so they count.
  const exchanges = await exchangesStating(unfiltered, [...going], where);
  const absent = ids.filter((_, at) => at > 0 && groups[at]!.length === 0);
  const missed = await inBatches([...new Set(absent)], callsAtOnce, (each) => aboutAbsent(each, reads.get));

  if (given.dry_run === true) {
    const advice = await advise();
    const present = target === undefined ? await laterValueOf(id, reads.get) : undefined;
    const warning = sentences(present && aboutPresentVersion(present), ...missed, advice.warning);
    return { forgotten: false, would_forget: [...going, ...exchanges], ...advice, ...textsOf({ warning }) };
  }

  const others = [...going].filter((each) => each !== (target?.id ?? id));
  // The named memory goes last, so that a call that fails can be repeated.
  for (const each of others) await memories.forget(each, where);
  const forgotten = await memories.forget(target?.id ?? id, where);
  const counts = {
    ...(others.length > 0 && { copies: others.length }),
    ...(exchanges.length > 0 && { exchanges: exchanges.length }),
  };
  const present = await laterValueOf(id, reads.get);
  if (present === undefined) {
    const advice = await advise();
    return { forgotten, ...counts, ...advice, ...textsOf({ warning: sentences(...missed, advice.warning) }) };
  }
  const outcome = others.length === 0 ? 'Nothing was deleted.' : `${id} was not deleted.`;
  return { forgotten: false, ...counts, warning: sentences(outcome, aboutPresentVersion(present), ...missed) };
}

/** Those of the memories that no correction has replaced. None if the search fails, because they only decide on advice. */
async function currentAmong(search: Search, groups: readonly Copy[][]): Promise<Copy[]> {
  const stated = groups.filter((group) => group.some(isStatement));
  const found = await inBatches(stated, callsAtOnce, async (group) => {
    const copies = await currentCopiesOf(search, group[0]!.content).catch(unlessBug);
    return group.filter((memory) => copies?.some(({ id }) => id === memory.id));
  });
  return found.flat();
}

/** Says why a further id deletes nothing, because the result would otherwise read as if all of them were gone. */
async function aboutAbsent(id: string, get: (id: string) => Promise<Copy | undefined>): Promise<string> {
  const present = await laterValueOf(id, get);
  return present === undefined ? `There is no memory ${id}.` : `${id} was replaced. ${aboutPresentVersion(present)}`;
}

/**
 * What stays of the forgotten memories. The forget holds whatever becomes of these searches.
 *
 * @param groups Each is a memory, followed by its other versions.
 * @param current Those of them that no correction had replaced.
 */
async function adviceAbout(
  { memories, reader }: ToolCall,
  groups: readonly Copy[][],
  current: readonly Copy[],
  spared: readonly Copy[],
  where: Where,
): Promise<Advice> {
  const { project } = reader;
  const going = new Set(groups.flat().map(({ id }) => id));
  const targets = groups.flatMap((group) => group.slice(0, 1));
  const core = await loadCore();
  const search = remembering(searchIn(memories, where));
  const remaining: Search = async (cue, limit) => {
    const answer = await search(cue, limit);
    return { ...answer, memories: answer.memories.filter((hit) => !going.has(hit.memory.id)) };
  };
  const get = async (id: string): Promise<Copy | undefined> => (going.has(id) ? undefined : memories.get(id, where));
  const texts = distinct(targets, ({ content }) => textKey(content));
  const found = await inBatches(texts, callsAtOnce, async (target) => {
    const lookalikes = await lookalikesOf(search, target, going, (text) => core.analyse(text).terms).catch(unlessBug);
    const inReach = (others: readonly Copy[]): Copy[] => others.filter((other) => isInReach(other, target, project));
    const { sameText = [], similar = [], chats = [], isComplete = false } = lookalikes ?? {};
    const counting = sameText.some(isStatement)
      ? await currentCopiesOf(remaining, target.content).catch(unlessBug)
      : [];
    const offered = await safeToForget({ get, search: remaining }, counting ?? [], current, project);
    return { sameText: inReach(sameText), offered, similar: inReach(similar), chats: inReach(chats), isComplete };
  });
  const sameText = found.flatMap((each) => each.sameText);
  const offered = found.flatMap((each) => each.offered);
  const isNamed = ({ id }: Copy): boolean => sameText.some((other) => other.id === id);
  const similar = distinct(
    found.flatMap((each) => each.similar),
    ({ id }) => id,
  ).filter((other) => !isNamed(other));
  const warning = sentences(
    warningOfSpared(spared),
    warningOfCopies('the same text', sameText, offered, where),
    warningOfLookalikes('a similar text', similar),
    warningOfMentions(
      distinct(
        found.flatMap((each) => each.chats),
        ({ id }) => id,
      ),
    ),
    found.some(({ isComplete }) => !isComplete) &&
      'Not all memories could be searched for its text. Recall it to check.',
  );
  return {
    ...(sameText.length > 0 && { same_text: named(sameText, reader) }),
    ...(similar.length > 0 && { similar: named(similar, reader) }),
    ...textsOf({ warning }),
  };
}

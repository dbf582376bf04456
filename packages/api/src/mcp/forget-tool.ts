/** The tool `forget`. It deletes the ids that it is given and what Engram has derived from them, and names what resembles them. */
import { z } from 'zod';
import { previousVersionOf, withDerivedMemories } from '../derived-memories.js';
import { groupBy } from '../group-by.js';
import { inBatches } from '../in-batches.js';
import { laterValueOf } from '../origins.js';
import { areOfTwoProjects, isPersonal, textKey, type Copy } from '../repeats/copies.js';
import { lookalikesOf } from '../repeats/lookalikes.js';
import { callsAtOnce, latestVersionOf, unlessBug, type Search } from '../repeats/search.js';
import { exchangesStating } from '../stating-exchanges.js';
import { tagsMax } from './correction-tags.js';
import { flag, text, texts, toolArguments } from './tool-arguments.js';
import { idOf, loadCore, searchIn, whereOf, type Toolbox, type ToolCall, type Where } from './tool-call.js';
import { resolveNames } from './tool-names.js';
import { memory, named, textsOf } from './tool-results.js';
import {
  aboutPresentVersion,
  forgottenAtOnceMax,
  sentences,
  warningOfLookalikes,
  warningOfMentions,
  warningOfReturned,
} from './write-warnings.js';

const inputs = {
  id: text(),
  also: texts(forgottenAtOnceMax - 1)
    .optional()
    .describe('Further ids'),
  dry_run: flag().optional().describe('Only say what would be deleted'),
  // Programs that were written for earlier releases send it.
  tags: texts(tagsMax).optional().describe('Ignored'),
};

const output = z.object({
  forgotten: z.boolean().describe('False if there was none'),
  would_forget: z.array(z.string()).optional(),
  copies: z.number().optional().describe('Further memories that were deleted: those of `also`, and pins'),
  exchanges: z.number().optional().describe('Of chats that stored it'),
  same_text: z.array(memory).optional().describe('They stay'),
  similar: z.array(memory).optional(),
  warning: z.string().optional(),
});

type Given = z.infer<z.ZodObject<typeof inputs>> & { readonly space?: string | undefined };
type Forgotten = z.infer<typeof output>;

export function registerForget({ server, space, run }: Toolbox): void {
  server.registerTool(
    'forget',
    {
      title: 'Forget',
      description: 'Deletes a memory for good. Others with its text stay, and are named.',
      inputSchema: toolArguments({ ...inputs, space }),
      outputSchema: output,
      annotations: { readOnlyHint: false, destructiveHint: true, idempotentHint: true, openWorldHint: false },
    },
    (given, context) => run(context, (call) => forget(call, given)),
  );
}

async function forget(call: ToolCall, given: Given): Promise<Forgotten> {
  const { memories, unfiltered } = call;
  const where = whereOf((await resolveNames(memories, { space: given.space })).space);
  const id = idOf('id', given.id);
  const ids = [id, ...(given.also ?? []).map((each) => idOf('also', each))];
  const reads = { get: (each: string) => memories.get(each, where), search: searchIn(memories, where) };
  const found = await inBatches(ids, callsAtOnce, (each) => withDerivedMemories(reads, each));
  const going = new Set(found.flat().map((each) => each.id));
  // The exchanges that the agent may not read go too, so they count.
  const exchanges = await exchangesStating(unfiltered, [...going], where);
  const target = found[0]![0];
  const targets = found.flatMap((memories) => memories.slice(0, 1));
  const absent = ids.filter((_, at) => at > 0 && found[at]!.length === 0);
  const missed = await inBatches([...new Set(absent)], callsAtOnce, (each) => aboutAbsent(each, reads.get));

  if (given.dry_run === true) {
    const advice = await adviceAbout(call, targets, going, where);
    const present = target === undefined ? await laterValueOf(id, reads.get) : undefined;
    const warning = sentences(present && aboutPresentVersion(present), ...missed, advice.warning);
    return { forgotten: false, would_forget: [...going, ...exchanges], ...advice, ...textsOf({ warning }) };
  }

  const others = [...going].filter((each) => each !== (target?.id ?? id));
  // The named memory goes last, so that a call that fails can be repeated.
  await inBatches(others, callsAtOnce, (each) => memories.forget(each, where));
  const forgotten = await memories.forget(target?.id ?? id, where);
  const counts = {
    ...(others.length > 0 && { copies: others.length }),
    ...(exchanges.length > 0 && { exchanges: exchanges.length }),
  };
  const present = await laterValueOf(id, reads.get);
  if (present === undefined) {
    const advice = await adviceAbout(call, targets, going, where);
    return { forgotten, ...counts, ...advice, ...textsOf({ warning: sentences(...missed, advice.warning) }) };
  }
  const outcome = others.length === 0 ? 'Nothing was deleted.' : `${id} was not deleted.`;
  return { forgotten: false, ...counts, warning: sentences(outcome, aboutPresentVersion(present), ...missed) };
}

/** Says why a further id deletes nothing, because the result would otherwise read as if all of them were gone. */
async function aboutAbsent(id: string, get: (id: string) => Promise<Copy | undefined>): Promise<string> {
  const present = await laterValueOf(id, get);
  return present === undefined ? `There is no memory ${id}.` : `${id} was replaced. ${aboutPresentVersion(present)}`;
}

/** What stays of the forgotten memories. The forget holds whatever becomes of these searches. */
async function adviceAbout(
  { memories, reader }: ToolCall,
  targets: readonly Copy[],
  going: ReadonlySet<string>,
  where: Where,
): Promise<Pick<Forgotten, 'same_text' | 'similar' | 'warning'>> {
  const core = await loadCore();
  const search = searchIn(memories, where);
  const remaining: Search = async (cue, limit) => {
    const answer = await search(cue, limit);
    return { ...answer, memories: answer.memories.filter((hit) => !going.has(hit.memory.id)) };
  };
  const get = async (id: string): Promise<Copy | undefined> => (going.has(id) ? undefined : memories.get(id, where));
  const versions = await inBatches(targets, callsAtOnce, (target) =>
    returnedVersion(get, remaining, target).catch(unlessBug),
  );
  const returned = distinct(versions.filter((version) => version !== undefined));
  const texts = groupBy(targets, ({ content }) => textKey(content)).map(([first]) => first!);
  const found = await inBatches(texts, callsAtOnce, async (target) => {
    const lookalikes = await lookalikesOf(search, target, going, (text) => core.analyse(text).terms).catch(unlessBug);
    const isInReach = (other: Copy): boolean => isPersonal(target) || !areOfTwoProjects(other, target, reader.project);
    const { sameText = [], similar = [], chats = [], isComplete = false } = lookalikes ?? {};
    return { sameText, similar: similar.filter(isInReach), chats: chats.filter(isInReach), isComplete };
  });
  const sameText = found.flatMap((each) => each.sameText);
  const isNamed = ({ id }: Copy): boolean => [...sameText, ...returned].some((other) => other.id === id);
  const similar = distinct(found.flatMap((each) => each.similar)).filter((other) => !isNamed(other));
  const warning = sentences(
    ...returned.map(warningOfReturned),
    warningOfLookalikes('the same text', sameText, where),
    warningOfLookalikes('a similar text', similar, where),
    warningOfMentions(distinct(found.flatMap((each) => each.chats)), where),
    found.some(({ isComplete }) => !isComplete) &&
      'Not all memories could be searched for its text. Recall it to check.',
  );
  return {
    ...(sameText.length > 0 && { same_text: named(sameText, reader) }),
    ...(similar.length > 0 && { similar: named(similar, reader) }),
    ...textsOf({ warning }),
  };
}

/** The version before a forgotten one, if no other replaces it. */
async function returnedVersion(
  get: (id: string) => Promise<Copy | undefined>,
  search: Search,
  forgotten: Copy,
): Promise<Copy | undefined> {
  const older = await previousVersionOf(get, forgotten);
  return older !== undefined && (await latestVersionOf(search, older)) === older ? older : undefined;
}

function distinct(memories: readonly Copy[]): Copy[] {
  return groupBy(memories, ({ id }) => id).map(([first]) => first!);
}

/** The tool `remember`. A repeat continues the memory that it repeats, and a correction replaces the one that it names. */
import { randomUUID } from 'node:crypto';
import { EngramError, Random, UlidFactory } from '@engram/kernel';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import { z } from 'zod';
import { inheritedMetadata } from '../corrections.js';
import { escapesOptOut, marksOfProject, optOutsFor, type ListPage } from '../opt-outs.js';
import { originKeys, type Project } from '../origins.js';
import { correctPresentVersion, type Target } from '../present-version.js';
import { textKey, type Copy } from '../repeats/copies.js';
import { currentCopiesOf } from '../repeats/lookalikes.js';
import { namesAnother } from '../repeats/projects.js';
import { remembering, unlessBug, type Search } from '../repeats/search.js';
import { markedId } from '../repeats/marks.js';
import { isStatement, rivalsOf, type Statement } from '../repeats/statements.js';
import { taskWordsLabel } from '../repeats/task-words.js';
import { formatIn, type Zone } from '@engram/common/zones';
import { correctionTags, tagsMax } from './correction-tags.js';
import { correctionOrigin, newOrigin } from './new-origin.js';
import { alsoReplacing, beforePinning, enriched, versionsRepeatedBy, withDetailsOf } from './next-version.js';
import { endedByCorrecting, isInReach, safeToForget } from './offered-copies.js';
import { knownCopies, similarMemories, unchangedBy } from './repeated-writes.js';
import { text, texts } from './tool-arguments.js';
import {
  adviceIfElsewhere,
  idOf,
  loadCore,
  masked,
  msOf,
  otherProject,
  searchIn,
  time,
  whereOf,
  type Toolbox,
  type ToolCall,
  type ToolMemories,
  type Where,
} from './tool-call.js';
import { resolveNames } from './tool-names.js';
import { memory, named, originFields, sourceMax, textsOf, timestamp } from './tool-results.js';
import { toolSchemas } from './tool-schemas.js';
import {
  foreignWarning,
  maskedStart,
  sentences,
  unusedProjectWarning,
  warningAbout,
  warningOfCopies,
  warningWithoutRoots,
} from './write-warnings.js';

/** A write goes ahead without the search for copies after this time, while the agent still waits. */
const copySearchMs = 10_000;

const inputs = {
  content: text(z.string().min(1)).describe(
    `End a lasting fact with a line "${taskWordsLabel} a, b, c": 3 to 8 words or short phrases that a request which needs it would contain, above all those that the text lacks`,
  ),
  // Where no project is recorded, `engram remind` finds the memories of one by this tag.
  tags: texts(tagsMax)
    .optional()
    .describe(
      'With the name of the project, if it is about one; `pinned` for a lasting rule; `personal` for all projects. Case matters',
    ),
  when: time.optional().describe('When it happened, if not now, such as 2026-05-01'),
  source: text(z.string().max(sourceMax)).optional().describe('File or URL that it is from'),
  supersedes: text()
    .optional()
    .describe('Id of a memory that this corrects; recall leaves that one out. Its tags are the default'),
  expires: time.optional().describe('Its last day or time, such as 2027-05-01'),
};

const output = z.object({
  id: z.string(),
  key: z.string().optional(),
  stored_at: z.string(),
  expires: z.string().optional(),
  known: z.boolean().optional().describe('The text was already remembered'),
  masked: z.number().optional(),
  copies_replaced: z.number().optional(),
  same_text: z.array(memory).optional().describe('They have the corrected text, and stay'),
  similar: z.array(memory).optional().describe('If yours outdates one, remember yours again with supersedes'),
  warning: z.string().optional(),
});

type Given = z.infer<z.ZodObject<typeof inputs>> & Partial<Record<'project' | 'space', string | undefined>>;

const schemas = toolSchemas(
  { ...inputs, project: otherProject.describe('Only with supersedes: the other project of that memory') },
  output,
);

export function registerRemember({ server, isLocked, run }: Toolbox): void {
  server.registerTool(
    'remember',
    {
      title: 'Remember',
      description: 'Stores a fact, decision or event as one self-contained text.',
      ...schemas(isLocked),
      annotations: { readOnlyHint: false, destructiveHint: false, idempotentHint: false, openWorldHint: false },
    },
    (given, context) => run(context, given, (call) => remember(call, given), given.content),
  );
}

/** The arguments of a call, checked and without secrets. */
interface Said {
  readonly content: string;
  readonly tags: readonly string[];
  readonly time: { readonly whenMs?: number };
  /** The author, the source and the expiry. */
  readonly own: Record<string, string>;
  readonly secrets: number;
  readonly where: Where;
}

type Remembered = z.infer<typeof output>;

async function remember(call: ToolCall, given: Given): Promise<Remembered> {
  const { memories, reader, writer } = call;
  const { text: content, count } = await masked(given.content, reader);
  const source = given.source === undefined ? undefined : await masked(given.source, reader);
  if (content.trim() === '')
    throw new EngramError('invalid_argument', 'content is blank; nothing was stored', {
      hint: 'Send the text that is to be remembered.',
    });
  const { space, supersedes } = await resolveNames(memories, { space: given.space, supersedes: given.supersedes });
  const where = whereOf(space);
  const said: Said = {
    content,
    tags: given.tags ?? [],
    time: given.when === undefined ? {} : { whenMs: msOf('when', given.when, reader.zone) },
    own: textsOf({
      [metadataKeys.writtenBy]: writer,
      [metadataKeys.source]: source?.text,
      [metadataKeys.expiresAt]:
        given.expires === undefined ? undefined : expiryOf(given.expires, reader.zone, given.tags),
    }),
    secrets: count + (source?.count ?? 0),
    where,
  };
  const writeAsNew = async (why: string | false): Promise<Remembered> => {
    const stored = await write(call, said);
    return { ...stored, ...textsOf({ warning: sentences(why, stored.warning) }) };
  };
  if (supersedes === undefined) return writeAsNew(namesAnother(given.project, reader.project) && unusedProjectWarning);
  const advice = await adviceIfElsewhere(call, idOf('supersedes', supersedes), where);
  if (advice !== undefined) return writeAsNew(`${foreignWarning} ${advice}`);
  const reads = { get: (id: string) => memories.get(id, where), search: searchIn(memories, where) };
  return correctPresentVersion(reads, supersedes, {
    draftFor: (target) => statementOf(said, target, reader.project),
    write: (target) => write(call, said, target),
    shown: maskedStart,
  });
}

function statementOf(said: Said, target: Target | undefined, project: Project | undefined): Statement {
  const expires = metadataKeys.expiresAt in said.own;
  const tags = target ? correctionTags(said, target.named, target.older, expires) : said.tags;
  return { content: said.content, tags, ...said.time, metadata: metadataAfter(target?.older, said, project) };
}

async function write(call: ToolCall, said: Said, target?: Target): Promise<Remembered> {
  const { memories, reader } = call;
  const { project } = reader;
  const { content, secrets, where } = said;
  const timeLimited = { ...where, timeoutMs: copySearchMs };
  const search = remembering(searchIn(memories, timeLimited));
  const older = target?.older;
  const statement = statementOf(said, target, project);

  const core = await loadCore();
  const known = await knownCopies(search, statement, project);
  const similar = await similarMemories(search, statement, project, (text) => core.analyse(text).terms);
  const get = (id: string) => memories.get(id, timeLimited);
  // The correction of an imported or an application's record belongs to that record.
  const isStated = older === undefined || isStatement(await beforePinning(older, get));
  const repeated = isStated ? await versionsRepeatedBy(statement, known, get, project) : [];
  const { rivals, staying } = await copiesOfCorrected(search, older, content, project);
  const linked = { ...statement, metadata: metadataAfter(older ?? repeated[0], said, project) };
  const next = alsoReplacing(enriched(target ? linked : withDetailsOf(repeated[0], linked), repeated), [
    ...rivals,
    ...repeated,
  ]);
  const listNewest = () => memories.list({ order: 'newest', limit: 1, ...where });
  const mayBeUnchanged = target === undefined && repeated.length <= 1;
  const unchanged = mayBeUnchanged ? await unchangedBy(statement, repeated, listNewest) : target?.made;
  const stored = unchanged ?? (await store(memories, next, isStated, where, target?.idempotencyKey));

  const onlySimilar = similar.filter(({ id }) => ![...staying, ...rivals].some((copy) => copy.id === id));
  const isShared = older !== undefined && (await isSeenElsewhere(call, stored, where).catch(unlessBug));
  const ended = older === undefined ? [] : endedByCorrecting(older, project);
  const offered = await safeToForget({ get, search }, staying, ended, project);
  const warning = sentences(
    isShared && sharedWarning,
    call.lacksRoots && warningWithoutRoots(project),
    warningAbout(stored, said.tags, known, older, secrets, core),
    warningOfCopies('the corrected text', staying, offered, where),
  );
  const { key, expires } = originFields(stored, reader);
  return {
    id: stored.id,
    ...textsOf({ key }),
    stored_at: timestamp(stored.storedAtMs),
    ...((repeated.length > 0 || target?.made !== undefined) && { known: true }),
    ...(secrets > 0 && { masked: secrets }),
    ...(rivals.length > 0 && { copies_replaced: rivals.length }),
    ...(staying.length > 0 && { same_text: named(staying, reader) }),
    ...(onlySimilar.length > 0 && { similar: named(onlySimilar, reader) }),
    ...textsOf({ expires, warning }),
  };
}

/** The metadata of a new memory, with its project and its links. A later version stays in the project of the earlier one, unless it is made personal. */
function metadataAfter(older: Copy | undefined, { content, tags, own }: Said, project: Project | undefined) {
  const origin =
    older === undefined
      ? newOrigin(content, tags, project)
      : {
          ...inheritedMetadata(older.metadata),
          ...correctionOrigin(older, project),
          ...newOrigin(content, tags, undefined, older.content),
        };
  return {
    ...origin,
    ...(originKeys.project in origin && { [originKeys.remembered]: true }),
    ...textsOf({ [metadataKeys.key]: older?.metadata?.[metadataKeys.key], [metadataKeys.supersedes]: older?.id }),
    ...own,
  };
}

/** The other current memories with the text of a corrected one: those that are one with it, and those that stay. */
async function copiesOfCorrected(
  search: Search,
  older: Copy | undefined,
  content: string,
  project: Project | undefined,
): Promise<{ readonly rivals: Copy[]; readonly staying: Copy[] }> {
  if (older === undefined || textKey(older.content) === textKey(content)) return { rivals: [], staying: [] };
  const current = (await currentCopiesOf(search, older.content).catch(unlessBug)) ?? [];
  const rivals = rivalsOf(older, current, project);
  const others = current.filter((copy) => copy.id !== older.id && !rivals.includes(copy));
  return { rivals, staying: others.filter((copy) => isInReach(copy, older, project)) };
}

const ids = new UlidFactory(Random.fromSeed(randomUUID()));

function store(
  memories: ToolMemories,
  statement: Statement,
  isStated: boolean,
  where: Where,
  idempotencyKey: string | undefined,
): Promise<Copy> {
  const { content, tags = [], whenMs, metadata = {} } = statement;
  return memories.remember(content, {
    ...(isStated && { id: markedId(ids.next(Date.now()), statement) }),
    ...(tags.length > 0 && { tags }),
    ...(whenMs !== undefined && { whenMs }),
    ...(Object.keys(metadata).length > 0 && { metadata }),
    ...where,
    ...(idempotencyKey !== undefined && { idempotencyKey }),
  });
}

const sharedWarning =
  'This project has opted out, but the corrected memory is shared, so other projects see this correction. Forget it if it is private.';

function isSeenElsewhere({ unfiltered, reader }: ToolCall, correction: Copy, where: Where): Promise<boolean> {
  const list: ListPage<Copy> = (space, after, limit) => unfiltered.list({ after, limit, ...whereOf(space) });
  return escapesOptOut(correction, marksOfProject(reader.project), () => optOutsFor(list, [where.space, undefined]));
}

/** Refuses a time that would delete the memory at once, or would have no effect. */
function expiryOf(text: string, zone: Zone, tags: readonly string[] = []): string {
  const ms = msOf('expires', text, zone, 'last');
  const refused = (why: string, hint: string): EngramError =>
    new EngramError('invalid_argument', `${why}; nothing was stored`, { hint });
  if (ms <= Date.now())
    throw refused(`expires is ${formatIn(zone, ms)}, which has passed`, `It is ${formatIn(zone, Date.now())} now.`);
  if (tags.includes(pinnedTag))
    throw refused(`a memory with the tag ${pinnedTag} never expires`, 'Leave out one of the two.');
  return timestamp(ms);
}

/** The tool `remember`. A correction replaces the memory that it names, and the result names those that resemble it. */
import { describeValue, EngramError } from '@engram/kernel';
import { metadataKeys, pinnedTag } from '@engram/memory/choices';
import { z } from 'zod';
import { inheritedMetadata } from '../corrections.js';
import { escapesOptOut, marksOfProject, optOutsFor, type ListPage } from '../opt-outs.js';
import { originKeys, withoutVersion } from '../origins.js';
import { textKey, type Copy } from '../repeats/copies.js';
import { relationOf } from '../repeats/projects.js';
import { remembering, unlessBug } from '../repeats/search.js';
import { taskWordsLabel } from '../repeats/task-words.js';
import { correctionTags, tagsMax } from './correction-tags.js';
import { correctionOrigin, newOrigin } from './new-origin.js';
import { copiesLeftBy, knownCopies, repeatedBy, similarMemories, targetOf } from './repeated-writes.js';
import { text, texts, toolArguments } from './tool-arguments.js';
import {
  idOf,
  loadCore,
  masked,
  msOf,
  searchIn,
  time,
  whereOf,
  type Toolbox,
  type ToolCall,
  type Where,
} from './tool-call.js';
import { resolveNames } from './tool-names.js';
import { fields, memory, named, sourceMax, textsOf, timestamp } from './tool-results.js';
import {
  aboutPresentVersion,
  foreignWarning,
  noProjectWarning,
  sentences,
  warningAbout,
  warningOfLookalikes,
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
  expires: time.optional().describe('When to forget it, such as 2027-05-01'),
};

const output = z.object({
  id: z.string(),
  key: z.string().optional(),
  stored_at: z.string(),
  expires: z.string().optional(),
  known: z.boolean().optional().describe('The text was already remembered'),
  masked: z.number().optional(),
  // A correction replaces no copies. Programs that were written for earlier releases know the field.
  copies_replaced: z.number().optional(),
  same_text: z.array(memory).optional().describe('They have the corrected text, and stay'),
  similar: z.array(memory).optional().describe('If yours outdates one, remember yours again with supersedes'),
  warning: z.string().optional(),
});

type Given = z.infer<z.ZodObject<typeof inputs>> & { readonly space?: string | undefined };

export function registerRemember({ server, space, run }: Toolbox): void {
  server.registerTool(
    'remember',
    {
      title: 'Remember',
      description: 'Stores a fact, decision or event as one self-contained text.',
      inputSchema: toolArguments({ ...inputs, space }),
      outputSchema: output,
      annotations: { readOnlyHint: false, destructiveHint: false, idempotentHint: false, openWorldHint: false },
    },
    (given, context) => run(context, (call) => remember(call, given)),
  );
}

async function remember(call: ToolCall, given: Given): Promise<z.infer<typeof output>> {
  const { memories, reader, writer } = call;
  const { project } = reader;
  const { text: content, count } = await masked(given.content, reader);
  const source = given.source === undefined ? undefined : await masked(given.source, reader);
  const secrets = count + (source?.count ?? 0);
  if (content.trim() === '')
    throw new EngramError('invalid_argument', 'content is blank; nothing was stored', {
      hint: 'Send the text that is to be remembered.',
    });
  const { space, supersedes } = await resolveNames(memories, { space: given.space, supersedes: given.supersedes });
  const where = whereOf(space);
  const seen = supersedes === undefined ? undefined : await toSupersede(call, supersedes, where);
  const search = remembering(searchIn(memories, { ...where, timeoutMs: copySearchMs }));
  const asked = given.tags ?? [];
  const meant = seen && (await targetOf(search, seen, content, asked));
  const isForeign = meant !== undefined && project !== undefined && relationOf(meant.older, project) === 'other';
  const target = isForeign ? undefined : meant;
  const older = target?.older;
  const expires = given.expires === undefined ? undefined : expiryOf(given.expires, given.tags);
  const tags = seen && older ? correctionTags({ content, tags: asked }, seen, older, expires !== undefined) : asked;
  // A correction stays in the project of what it corrects, unless it is made personal.
  const inherited =
    older === undefined
      ? newOrigin(content, asked, project)
      : {
          ...inheritedMetadata(older.metadata),
          ...correctionOrigin(older, project),
          ...newOrigin(content, asked, undefined),
        };
  const metadata = {
    ...inherited,
    ...(originKeys.project in inherited && { [originKeys.remembered]: true }),
    ...textsOf({
      [metadataKeys.writtenBy]: writer,
      [metadataKeys.source]: source?.text,
      [metadataKeys.key]: older?.metadata?.[metadataKeys.key],
      [metadataKeys.supersedes]: target?.id,
      [metadataKeys.expiresAt]: expires,
    }),
  };
  const details = {
    ...(tags.length > 0 && { tags }),
    ...(given.when !== undefined && { whenMs: msOf('when', given.when) }),
    ...(Object.keys(metadata).length > 0 && { metadata }),
  };

  const statement = { content, ...details };
  const core = await loadCore();
  const known = await knownCopies(search, statement);
  const similar = await similarMemories(search, statement, project, (text) => core.analyse(text).terms);
  const changesText = older !== undefined && textKey(older.content) !== textKey(content);
  const sameText = changesText ? await copiesLeftBy(search, older) : [];
  const repeated = await repeatedBy(statement, known, () => memories.list({ order: 'newest', limit: 1, ...where }));
  const stored = repeated ?? (await memories.remember(content, { ...details, ...where }));

  const onlySimilar = similar.filter(({ id }) => !sameText.some((copy) => copy.id === id));
  const isShared = older !== undefined && (await isSeenElsewhere(call, stored, where).catch(unlessBug));
  const warning = sentences(
    isForeign && foreignWarning,
    isShared && sharedWarning,
    call.lacksRoots && noProjectWarning,
    warningAbout(stored, asked, known, target, secrets, core),
    warningOfLookalikes('the corrected text', sameText, where),
  );
  return {
    id: stored.id,
    ...textsOf({ key: fields(stored, reader, 0).key }),
    stored_at: timestamp(stored.storedAtMs),
    ...(known.length > 0 && { known: true }),
    ...(secrets > 0 && { masked: secrets }),
    ...(sameText.length > 0 && { same_text: named(sameText, reader) }),
    ...(onlySimilar.length > 0 && { similar: named(onlySimilar, reader) }),
    ...textsOf({ expires, warning }),
  };
}

const sharedWarning =
  'This project has opted out, but the corrected memory is shared, so other projects see this correction. Forget it if it is private.';

function isSeenElsewhere({ unfiltered, reader }: ToolCall, correction: Copy, where: Where): Promise<boolean> {
  const list: ListPage<Copy> = (space, after, limit) => unfiltered.list({ after, limit, ...whereOf(space) });
  return escapesOptOut(correction, marksOfProject(reader.project), () => optOutsFor(list, [where.space, undefined]));
}

/** An id that is mistyped would leave the old memory in place without a word. */
async function toSupersede({ memories }: ToolCall, id: string, where: Where): Promise<Copy> {
  const found = await memories.get(idOf('supersedes', id), where);
  if (found !== undefined) return found;
  const present = withoutVersion(id) === id ? undefined : await memories.get(withoutVersion(id), where);
  if (present !== undefined)
    throw new EngramError('version_conflict', 'the memory to supersede was replaced; nothing was stored', {
      hint: aboutPresentVersion(present),
    });
  throw new EngramError(
    'memory_not_found',
    `there is no memory ${describeValue(id)} to supersede; nothing was stored`,
    {
      hint: 'Take the id from recall or list_memories, in the same space.',
    },
  );
}

/** Refuses a time that would delete the memory at once, or would have no effect. */
function expiryOf(text: string, tags: readonly string[] = []): string {
  const ms = msOf('expires', text);
  const refused = (why: string, hint: string): EngramError =>
    new EngramError('invalid_argument', `${why}; nothing was stored`, { hint });
  if (ms <= Date.now())
    throw refused(`expires is ${timestamp(ms)}, which has passed`, `It is ${timestamp(Date.now())} now.`);
  if (tags.includes(pinnedTag))
    throw refused(`a memory with the tag ${pinnedTag} never expires`, 'Leave out one of the two.');
  return timestamp(ms);
}

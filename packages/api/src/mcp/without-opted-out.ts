import { EngramError } from '@engram/kernel';
import { covers, marksOfMemory, marksOfProject, optOutPrefix } from '../opt-outs.js';
import { originKeys, type Project } from '../origins.js';
import { projectIdOf, type Copy } from '../repeats/copies.js';
import { relationOf } from '../repeats/projects.js';
import type { ToolMemories } from './memory-tools.js';

type Where = { readonly space?: unknown } | undefined;
type Exclusion = { readonly match?: Record<string, { readonly nin: string[] }> };

const readsMax = 4;
/** The most that a filter takes. */
const excludedMax = 100;

/** The memories as an agent in a project sees them: without those of other projects that have opted out. */
export function withoutOptedOut(memories: ToolMemories, findProject: () => Promise<Project | undefined>): ToolMemories {
  async function hiddenAmong(found: readonly Copy[], where: Where): Promise<Set<Copy>> {
    const project = await findProject();
    const foreign = found.filter((memory) => relationOf(memory, project) === 'other');
    if (foreign.length === 0) return new Set();
    const optOuts = (await optOutsIn(memories, where)).filter((optOut) => !covers(optOut, marksOfProject(project)));
    return new Set(foreign.filter((memory) => optOuts.some((optOut) => covers(optOut, marksOfMemory(memory)))));
  }

  /** Reads again without the hidden projects, so that their memories take no places. */
  async function visible<Answer extends { readonly memories: readonly unknown[] }>(
    where: Where,
    read: (exclusion: Exclusion) => Promise<Answer>,
    memoryOf: (item: Answer['memories'][number]) => Copy,
  ): Promise<Answer> {
    const { ids = [], earlierIds = [] } = (await findProject()) ?? {};
    const nin: string[] = [];
    for (let reads = 1; ; reads++) {
      const answer = await read(nin.length === 0 ? {} : { match: { [originKeys.project]: { nin } } });
      const hidden = await hiddenAmong(answer.memories.map(memoryOf), where);
      const more = new Set([...hidden].map((memory) => String(projectIdOf(memory))));
      for (const id of [...ids, ...earlierIds, ...nin]) more.delete(id);
      if (more.size === 0 || reads === readsMax || nin.push(...more) > excludedMax)
        return { ...answer, memories: answer.memories.filter((item) => !hidden.has(memoryOf(item))) };
    }
  }

  return {
    remember: (content, options) => memories.remember(content, options),
    recall: (cue, options) =>
      visible(
        options,
        (exclusion) => memories.recall({ ...exclusion, ...(typeof cue === 'string' ? { text: cue } : cue) }, options),
        ({ memory }) => memory,
      ),
    list: (options) =>
      visible(
        options,
        (exclusion) => memories.list({ ...exclusion, ...options }),
        (memory) => memory,
      ),
    async history(id, options) {
      const history = await memories.history(id, options);
      const hidden = await hiddenAmong(history.memories, options);
      return { ...history, memories: history.memories.filter((memory) => !hidden.has(memory)) };
    },
    async get(id, options) {
      const found = await memories.get(id, options);
      return found && (await hiddenAmong([found], options)).size === 0 ? found : undefined;
    },
    async forget(id, options) {
      if (id.startsWith(optOutPrefix))
        throw new EngramError('forbidden', 'only the user can end the opt-out of a project', {
          hint: 'The command for that is `engram projects opt-in`.',
        });
      const found = await memories.get(id, options);
      return (await hiddenAmong(found ? [found] : [], options)).size === 0 && memories.forget(id, options);
    },
  };
}

/** A space without any costs one seek. */
async function optOutsIn(memories: ToolMemories, where: Where): Promise<Copy[]> {
  const space = where?.space as string | undefined;
  const found: Copy[] = [];
  for (let after: string | undefined = optOutPrefix, limit = 2; after?.startsWith(optOutPrefix); limit = 32) {
    const page = await memories.list({ after, limit, ...(space !== undefined && { space }) });
    found.push(...page.memories.filter(({ id }) => id.startsWith(optOutPrefix)));
    after = page.next;
  }
  return found;
}

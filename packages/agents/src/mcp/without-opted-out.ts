import { EngramError } from '@engram/kernel';
import { Hiding } from '../hiding.js';
import { optOutPrefix, optOutsFor, type ListPage } from '../opt-outs.js';
import type { Project } from '../origins.js';
import type { Copy } from '../repeats/copies.js';
import type { ToolMemories } from './memory-tools.js';

type Where = { readonly space?: unknown } | undefined;

const ofOtherProjects = 'the memories of other projects, whose opt-outs cannot be read';

/** The memories as one call of an agent in a project sees them: without those of other projects that have opted out. */
export function withoutOptedOut(memories: ToolMemories, project: Project | undefined): ToolMemories {
  const list: ListPage<Copy> = (space, after, limit) =>
    memories.list({ after, limit, ...(space !== undefined && { space }) });
  const bySpace = new Map<string | undefined, Hiding>();

  function hidingIn(where: Where): Hiding {
    const space = where?.space as string | undefined;
    // Release 0.6.0 may have stored an opt-out only in the usual space of the agents.
    if (!bySpace.has(space)) bySpace.set(space, new Hiding(project, () => optOutsFor(list, [space, undefined])));
    return bySpace.get(space)!;
  }

  const hiddenAmong = (found: readonly Copy[], where: Where): Promise<Set<Copy>> => hidingIn(where).hiddenAmong(found);

  return {
    remember: (content, options) => memories.remember(content, options),
    recall: (cue, options) =>
      hidingIn(options).visibleOrOwn(
        (exclusion) => memories.recall({ ...exclusion, ...(typeof cue === 'string' ? { text: cue } : cue) }, options),
        ({ memory }) => memory,
        (own) => ({ ...own, partial: true, missing: [...own.missing, { reason: ofOtherProjects }] }),
      ),
    list: (options) =>
      hidingIn(options).visible(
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

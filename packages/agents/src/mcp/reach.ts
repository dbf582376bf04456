/**
 * What one call of an agent reads and changes: the memories of its project, the personal ones, those without a project, and those
 * of a project that the call names, unless that has opted out. The node itself keeps [other people's](../owners.ts) away.
 */
import type { RecallAnswer } from '@engram/client';
import { EngramError } from '@engram/kernel';
import { distinct } from '@engram/kernel/internal/values';
import { Hiding, type Exclusion } from '../hiding.js';
import { optOutPrefix, optOutsFor, type ListPage } from '../opt-outs.js';
import type { Project } from '../origins.js';
import type { Copy } from '../repeats/copies.js';
import { askingFor } from '../repeats/projects.js';
import { bestOf } from '../repeats/search.js';
import type { ToolMemories } from './tool-call.js';

type Where = { readonly space?: unknown } | undefined;
type Hits = RecallAnswer['memories'];

const ofOtherProjects = 'the memories of other projects, whose opt-outs cannot be read';

/** The hits that a recall through a `Reach` has left out. */
export const withheldBy = (answer: RecallAnswer): Hits => (answer as { readonly withheld?: Hits }).withheld ?? [];

export class Reach implements ToolMemories {
  /** Whether the call names the project of a memory. */
  readonly isAskedFor: (memory: Copy) => boolean;
  readonly #all: ToolMemories;
  readonly #project: Project | undefined;
  readonly #bySpace = new Map<string | undefined, Hiding>();

  /** @param asked The name or the id of another project. */
  constructor(all: ToolMemories, project: Project | undefined, asked?: string) {
    this.#all = all;
    this.#project = project;
    this.isAskedFor = askingFor(asked, project);
  }

  readonly remember: ToolMemories['remember'] = (content, options) => this.#all.remember(content, options);

  readonly recall: ToolMemories['recall'] = async (given, options) => {
    const cue = typeof given === 'string' ? { text: given } : given;
    const hiding = this.hidingIn(options);
    const limit = options?.limit ?? 10;
    const read = (exclusion: Exclusion) => this.#all.recall(narrowed(cue, exclusion), options);
    const answer = await hiding.visibleOrOwn(
      { read, memoryOf: ({ memory }) => memory, isFull: ({ memories }) => memories.length >= limit },
      (own) => ({ ...own, partial: true, missing: [...own.missing, { reason: ofOtherProjects }] }),
    );
    if (!answer.isCrowded) return answer;
    const own = await read(hiding.onlyOwn);
    const hidden = await hiding.hiddenAmong(own.memories.map(({ memory }) => memory));
    const hits = [...answer.memories, ...own.memories.filter(({ memory }) => !hidden.has(memory))];
    const memories = bestOf(
      distinct(hits, ({ memory }) => memory.id),
      limit,
    );
    return { ...answer, ...(own.partial && { partial: true, missing: own.missing }), memories };
  };

  readonly list: ToolMemories['list'] = (options = {}) =>
    this.hidingIn(options).visible({
      read: (exclusion) => this.#all.list(narrowed(options, exclusion)),
      memoryOf: (memory) => memory,
      isFull: ({ next }) => next !== undefined,
    });

  readonly history: ToolMemories['history'] = async (id, options) => {
    const history = await this.#all.history(id, options);
    const hidden = await this.hidingIn(options).hiddenAmong(history.memories);
    return { ...history, memories: history.memories.filter((memory) => !hidden.has(memory)) };
  };

  readonly get: ToolMemories['get'] = async (id, options) => {
    const found = await this.#all.get(id, options);
    return found && (await this.has(found, options)) ? found : undefined;
  };

  readonly forget: ToolMemories['forget'] = async (id, options) => {
    if (id.startsWith(optOutPrefix))
      throw new EngramError('forbidden', 'only the user can end the opt-out of a project', {
        hint: 'The command for that is `engram projects opt-in`.',
      });
    const found = await this.#all.get(id, options);
    if (found !== undefined && !(await this.has(found, options))) return false;
    return this.#all.forget(id, options);
  };

  async has(memory: Copy, where: Where): Promise<boolean> {
    return (await this.hidingIn(where).hiddenAmong([memory])).size === 0;
  }

  hidingIn(where: Where): Hiding {
    const list: ListPage<Copy> = (space, after, limit) =>
      this.#all.list({ after, limit, ...(space !== undefined && { space }) });
    const space = where?.space as string | undefined;
    // Release 0.6.0 may have stored an opt-out only in the usual space of the agents.
    const readOptOuts = () => optOutsFor(list, [space, undefined]);
    if (!this.#bySpace.has(space)) this.#bySpace.set(space, new Hiding(this.#project, readOptOuts, this.isAskedFor));
    return this.#bySpace.get(space)!;
  }
}

function narrowed<Filter extends { readonly match?: object | undefined }>(
  filter: Filter,
  { match }: Exclusion,
): Filter {
  return match === undefined ? filter : { ...filter, match: { ...match, ...filter.match } };
}

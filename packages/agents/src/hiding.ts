/** Leaves out of a reader's results what belongs to other projects that have opted out. */
import { covers, marksOfMemory, marksOfProject } from './opt-outs.js';
import { originKeys, type Project } from './origins.js';
import { projectIdOf, type Copy } from './repeats/copies.js';
import { relationOf } from './repeats/projects.js';

type OptOut = Parameters<typeof covers>[0];
type Exclusion = { readonly match?: Record<string, { readonly nin: string[] }> };

const readsMax = 4;
/** The most that a filter takes. */
const excludedMax = 100;

/** Reads the opt-outs once, and only if a result has a memory from elsewhere. */
export class Hiding {
  readonly #reader: Project | undefined;
  readonly #ownMarks: readonly unknown[];
  readonly #readOptOuts: () => Promise<readonly OptOut[]>;
  #ofOthers: Promise<readonly OptOut[]> | undefined;

  constructor(reader: Project | undefined, readOptOuts: () => Promise<readonly OptOut[]>) {
    this.#reader = reader;
    this.#ownMarks = marksOfProject(reader);
    this.#readOptOuts = readOptOuts;
  }

  async hiddenAmong(found: readonly Copy[]): Promise<Set<Copy>> {
    const foreign = found.filter((memory) => this.#isFromElsewhere(memory));
    if (foreign.length === 0) return new Set();
    const optOuts = await this.#optOuts();
    return new Set(foreign.filter((memory) => optOuts.some((optOut) => covers(optOut, marksOfMemory(memory)))));
  }

  /** Reads again without the hidden projects, so that their memories take no places. */
  async visible<Answer extends { readonly memories: readonly unknown[] }>(
    read: (exclusion: Exclusion) => Promise<Answer>,
    memoryOf: (item: Answer['memories'][number]) => Copy,
  ): Promise<Answer> {
    const projects = new Set<string>();
    const places = new Set<string>();
    const { ids = [], earlierIds = [] } = this.#reader ?? {};
    for (let reads = 1; ; reads++) {
      const before = projects.size + places.size;
      const match = {
        ...(projects.size > 0 && { [originKeys.project]: { nin: [...projects] } }),
        ...(places.size > 0 && { [originKeys.within]: { nin: [...places] } }),
      };
      const answer = await read(before === 0 ? {} : { match });
      const hidden = await this.hiddenAmong(answer.memories.map(memoryOf));
      for (const memory of hidden) {
        const id = projectIdOf(memory);
        if (id === undefined) places.add(await this.#coveredMarkOf(memory));
        else if (![...ids, ...earlierIds].includes(String(id))) projects.add(String(id));
      }
      const excluded = projects.size + places.size;
      if (excluded === before || reads === readsMax || excluded > excludedMax)
        return { ...answer, memories: answer.memories.filter((item) => !hidden.has(memoryOf(item))) };
    }
  }

  /** The same for a result that can say that it is partial. While the opt-outs cannot be read, any other project may have one. */
  async visibleOrOwn<Answer extends { readonly memories: readonly unknown[] }>(
    read: (exclusion: Exclusion) => Promise<Answer>,
    memoryOf: (item: Answer['memories'][number]) => Copy,
    markPartial: (own: Answer) => Answer,
  ): Promise<Answer> {
    let last: Answer | undefined;
    try {
      return await this.visible(async (exclusion) => (last = await read(exclusion)), memoryOf);
    } catch (error) {
      // The client has a class of errors of its own.
      const { code } = error as { readonly code?: unknown };
      if (last === undefined || (code !== 'unavailable' && code !== 'deadline_exceeded')) throw error;
      return markPartial({ ...last, memories: last.memories.filter((item) => !this.#isFromElsewhere(memoryOf(item))) });
    }
  }

  /** Without a recorded project, the place where it was stored decides, whatever its tags say. */
  #isFromElsewhere(memory: Copy): boolean {
    if (projectIdOf(memory) !== undefined) return relationOf(memory, this.#reader) === 'other';
    return marksOfMemory(memory).some((mark) => !this.#ownMarks.includes(mark));
  }

  #optOuts(): Promise<readonly OptOut[]> {
    this.#ofOthers ??= this.#readOptOuts().then((all) => all.filter((optOut) => !covers(optOut, this.#ownMarks)));
    return this.#ofOthers;
  }

  async #coveredMarkOf(hidden: Copy): Promise<string> {
    const optOuts = await this.#optOuts();
    return String(marksOfMemory(hidden).find((mark) => optOuts.some((optOut) => covers(optOut, [mark]))));
  }
}

/** Leaves out of a reader's results what belongs to other projects: those that it has not asked for, and those that have opted out. */
import { covers, marksOfMemory, marksOfProject } from './opt-outs.js';
import { originKeys, personal, type Project } from './origins.js';
import { projectIdOf, type Copy } from './repeats/copies.js';
import { filtersOf, relationOf } from './repeats/projects.js';

type OptOut = Parameters<typeof covers>[0];
type Condition = { readonly nin: string[] } | { readonly in: string[] };

export type Exclusion = { readonly match?: Record<string, Condition> };

/** A recall or a page of a list. */
export interface Read<Answer extends { readonly memories: readonly unknown[] }> {
  readonly read: (exclusion: Exclusion) => Promise<Answer>;
  readonly memoryOf: (item: Answer['memories'][number]) => Copy;
  /** Whether more memories match than it has. */
  readonly isFull: (answer: Answer) => boolean;
}

export type Visible<Answer extends { readonly memories: readonly unknown[] }> = Answer & {
  readonly withheld: Answer['memories'];
  /** Hidden memories have filled the last read too. */
  readonly isCrowded: boolean;
};

const readsMax = 6;
/** The most that a filter takes. */
const excludedMax = 100;

/** Reads the opt-outs once, and only if they decide something. */
export class Hiding {
  readonly #reader: Project | undefined;
  readonly #ownMarks: readonly unknown[];
  readonly #readOptOuts: () => Promise<readonly OptOut[]>;
  readonly #isAskedFor: (memory: Copy) => boolean;
  #ofOthers: Promise<readonly OptOut[]> | undefined;

  /** @param isAskedFor Whether the reader has asked for the project of a memory. */
  constructor(
    reader: Project | undefined,
    readOptOuts: () => Promise<readonly OptOut[]>,
    isAskedFor: (memory: Copy) => boolean,
  ) {
    this.#reader = reader;
    this.#ownMarks = marksOfProject(reader);
    this.#readOptOuts = readOptOuts;
    this.#isAskedFor = isAskedFor;
  }

  async hiddenAmong(found: readonly Copy[]): Promise<Set<Copy>> {
    const unasked = found.filter((memory) => this.#isUnasked(memory));
    const optedOut = await this.#optedOutAmong(found.filter((memory) => !this.#isUnasked(memory)));
    return new Set([...unasked, ...optedOut]);
  }

  /** Those that the reader would get by asking for their project. */
  async askableAmong(found: readonly Copy[]): Promise<Copy[]> {
    const unasked = found.filter((memory) => this.#isUnasked(memory));
    const optedOut = new Set(await this.#optedOutAmong(unasked));
    return unasked.filter((memory) => !optedOut.has(memory));
  }

  /** Finds only the reader's own and the personal memories. No filter finds those without a project. */
  get onlyOwn(): Exclusion {
    const ids = (this.#reader ? filtersOf(this.#reader) : []).flatMap((filter) => filter[originKeys.project] ?? []);
    return { match: { [originKeys.project]: { in: [personal, ...ids].slice(0, excludedMax) } } };
  }

  /** Reads again without the hidden projects, so that their memories take no places. */
  async visible<Answer extends { readonly memories: readonly unknown[] }>({
    read,
    memoryOf,
    isFull,
  }: Read<Answer>): Promise<Visible<Answer>> {
    const projects = new Set<string>();
    const places = new Set<string>();
    const withheld: Answer['memories'][number][] = [];
    const { ids = [], earlierIds = [] } = this.#reader ?? {};
    for (let reads = 1; ; reads++) {
      const before = projects.size + places.size;
      const match = {
        ...(projects.size > 0 && { [originKeys.project]: { nin: [...projects] } }),
        ...(places.size > 0 && { [originKeys.within]: { nin: [...places] } }),
      };
      const answer = await read(before === 0 ? {} : { match });
      const hidden = await this.hiddenAmong(answer.memories.map(memoryOf));
      withheld.push(...answer.memories.filter((item) => hidden.has(memoryOf(item))));
      for (const memory of hidden) {
        const id = projectIdOf(memory);
        if (id === undefined) places.add(await this.#coveredMarkOf(memory));
        else if (![...ids, ...earlierIds].includes(String(id))) projects.add(String(id));
      }
      const excluded = projects.size + places.size;
      const isCrowded = hidden.size > 0 && isFull(answer);
      if (isCrowded && excluded > before && reads < readsMax && excluded <= excludedMax) continue;
      const memories = answer.memories.filter((item) => !hidden.has(memoryOf(item)));
      return { ...answer, memories, withheld, isCrowded };
    }
  }

  /** The same for a result that can say that it is partial. While the opt-outs cannot be read, any other project may have one. */
  async visibleOrOwn<Answer extends { readonly memories: readonly unknown[] }>(
    given: Read<Answer>,
    markPartial: (own: Answer) => Answer,
  ): Promise<Visible<Answer>> {
    let last: Answer | undefined;
    try {
      return await this.visible({ ...given, read: async (exclusion) => (last = await given.read(exclusion)) });
    } catch (error) {
      // The client has a class of errors of its own. A cluster below format 4 refuses the filter.
      const { code } = error as { readonly code?: unknown };
      if (last === undefined || !['unavailable', 'deadline_exceeded', 'precondition_failed'].includes(String(code)))
        throw error;
      const memories = last.memories.filter((item) => !this.#isFromElsewhere(given.memoryOf(item)));
      return { ...markPartial({ ...last, memories }), withheld: [], isCrowded: false };
    }
  }

  #isUnasked(memory: Copy): boolean {
    return relationOf(memory, this.#reader) === 'other' && !this.#isAskedFor(memory);
  }

  async #optedOutAmong(found: readonly Copy[]): Promise<Copy[]> {
    const foreign = found.filter((memory) => this.#isFromElsewhere(memory));
    if (foreign.length === 0) return [];
    const optOuts = await this.#optOuts();
    return foreign.filter((memory) => optOuts.some((optOut) => covers(optOut, marksOfMemory(memory))));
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

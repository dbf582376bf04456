/** Ties an exchange to the stored facts that it contains, so that it does not outlive any of them. */
import { textStart } from '@engram/kernel';
import { inBatches } from '@engram/api/in-batches';
import { filePrefixIn, type Project } from '@engram/api/origins';
import { relationOf, restating, windows, wordingOf, type Search, type Wording } from '@engram/api/repeats';
import { searchWith } from '../agents/node-search.js';
import { factCues, isFactOf, recallAll } from '../agents/project-notes.js';
import type { Cli } from '../cli.js';
import type { ApiClient } from '../connection/api-client.js';
import { restatedBy, termsOf } from './chat-facts.js';
import type { Exchange } from './entries.js';
import { movedIdOf } from './ids.js';
import { eachWithPrefix } from './prefix-list.js';
import { withRetries } from './retry.js';
import { isAbsent, requestsAtOnce, type Tombstones } from './tombstones.js';

/** Filters see no member of a longer array. */
const linksMax = 64;
const cueCharactersMax = 1_000;

/** A keyed fact is named without its version, so that a put leaves its exchanges, and the forget of its key finds them all. */
const withoutVersion = (id: string): string => /^:key:[\w-]{22}(?=:[\da-f]{40}$)/.exec(id)?.[0] ?? id;

export class FactLinks {
  readonly #cli: Cli;
  readonly #node: ApiClient;
  readonly #space: string;
  readonly #tombstones: Tombstones;
  readonly #search: Search;
  /** By the id of a project, then by that of a fact. */
  readonly #facts = new Map<string | undefined, ReadonlyMap<string, Wording>>();
  /** The facts that were not forgotten when they were first met, each with the ids of its exchanges. */
  readonly #linked = new Map<string, string[]>();

  constructor(cli: Cli, node: ApiClient, space: string, tombstones: Tombstones) {
    this.#cli = cli;
    this.#node = node;
    this.#space = space;
    this.#tombstones = tombstones;
    const search = searchWith(node, space);
    this.#search = async (cue, limit) =>
      (await this.#ask(() => search(cue, limit))) ?? { memories: [], partial: false };
  }

  /** @param earlier The links of its stored reading. */
  async of(exchange: Exchange, earlier: readonly string[]): Promise<string[] | 'forgotten'> {
    const { facts, project } = exchange;
    const ids = new Set([...earlier, ...facts.flatMap(({ id }) => id ?? [])]);
    for (const { text } of facts.filter(({ id }) => id === undefined)) {
      const found = await this.#idsOf(text, project);
      if (found === 'forgotten') return found;
      for (const id of found) ids.add(id);
    }
    const restates = restatedBy(exchange);
    for (const [id, wording] of await this.#factsOf(project)) if (restates(wording)) ids.add(id);
    const links = new Set<string>();
    for (const named of [...ids].map(withoutVersion)) {
      const id = this.#linked.has(named) ? named : await this.#presentIdOf(named);
      if (id === undefined) return 'forgotten';
      links.add(id);
      if (!this.#linked.get(id)?.push(exchange.id)) this.#linked.set(id, [exchange.id]);
    }
    return [...links].slice(0, linksMax);
  }

  /** A fact that was forgotten during the import has missed the exchanges that were stored after that. */
  async forgetMissed(): Promise<void> {
    await inBatches([...this.#linked], requestsAtOnce, async ([fact, exchanges]) => {
      if ((await this.#presentIdOf(fact)) !== undefined) return;
      const parts = new Set<string>();
      for (const prefix of exchanges)
        await this.#ask(() => eachWithPrefix(this.#node, { space: this.#space, prefix }, ({ id }) => parts.add(id)));
      for (const id of parts) await this.#ask(() => this.#node.forget(id, this.#space));
    });
  }

  /** Follows a fact through its moves between projects. Undefined if it was forgotten. */
  async #presentIdOf(first: string): Promise<string | undefined> {
    for (let id = first; ; id = movedIdOf(id)) {
      const state = await this.#tombstones.stateOf(id);
      if (state !== 'forgotten') return state === 'stored' || id === first ? id : undefined;
    }
  }

  /** A fact that no memory says any more was forgotten, unless the space has never forgotten anything. */
  async #idsOf(text: string, project: Project | undefined): Promise<string[] | 'forgotten'> {
    const cue = { text: textStart(text, cueCharactersMax).replace(/\p{Surrogate}/gu, ' '), superseded: true };
    const [{ memories, partial }, wording] = [await this.#search(cue, windows[1]), wordingOf(text, termsOf)];
    const saying = memories
      .filter(({ memory }) => filePrefixIn(memory.id) === undefined && restating(memory.content, termsOf)(wording))
      .map(({ memory }) => memory);
    // The project of a worktree that is gone cannot be told.
    const own = saying.filter((memory) => relationOf(memory, project) !== 'other');
    if (saying.length > 0 || partial) return (own.length > 0 ? own : saying).map(({ id }) => id);
    return (await this.#ask(() => this.#node.space(this.#space)))?.forgotten ? 'forgotten' : [];
  }

  async #factsOf(project: Project | undefined): Promise<ReadonlyMap<string, Wording>> {
    const key = project?.ids[0];
    if (!this.#facts.has(key)) {
      const found = await Promise.all(
        factCues(project).map((cue) => recallAll(this.#search, { ...cue, superseded: true })),
      );
      const facts = found.flat().filter((memory) => filePrefixIn(memory.id) === undefined && isFactOf(project, memory));
      this.#facts.set(key, new Map(facts.map(({ id, content }) => [id, wordingOf(content, termsOf)])));
    }
    return this.#facts.get(key)!;
  }

  /** Undefined while the space does not exist. */
  #ask<Answer>(request: () => Promise<Answer>): Promise<Answer | undefined> {
    return withRetries(this.#cli, request).catch((error: unknown) => {
      if (isAbsent(error)) return undefined;
      throw error;
    });
  }
}

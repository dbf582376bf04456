/** Ties an exchange to the facts that it has dictated or stored, so that it does not outlive any of them. */
import { textStart } from '@engram/kernel';
import { inBatches } from '@engram/api/in-batches';
import { filePrefixIn, unpinnedIdOf, withoutVersion } from '@engram/api/origins';
import { recordOf, relationOf, restating, windows, wordingOf, type Copy, type Search } from '@engram/api/repeats';
import { searchWith } from '../agents/node-search.js';
import type { Cli } from '../cli.js';
import type { ApiClient } from '../connection/api-client.js';
import { spokenKey, termsOf } from './chat-facts.js';
import type { Exchange } from './entries.js';
import { movedIdOf } from './ids.js';
import { eachWithPrefix } from './prefix-list.js';
import { withRetries } from './retry.js';
import { isAbsent, requestsAtOnce, type Tombstones } from './tombstones.js';

/** Filters see no member of a longer array. */
const linksMax = 64;
const cueCharactersMax = 1_000;

export class FactLinks {
  readonly #cli: Cli;
  readonly #node: ApiClient;
  readonly #space: string;
  readonly #tombstones: Tombstones;
  readonly #search: Search;
  readonly #isForgotten = new Map<string, boolean>();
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
    const ids = new Set([...earlier, ...exchange.facts, ...(await this.#dictatedIds(exchange))]);
    const links = new Set<string>();
    // A keyed fact is named without its version, so that a put leaves its exchanges, and the forget of its key finds them all.
    for (const named of [...ids].map(withoutVersion)) {
      const id = this.#linked.has(named) ? named : await this.#presentIdOf(named);
      if (id === undefined) return 'forgotten';
      links.add(id);
      if (!this.#linked.get(id)?.push(exchange.id)) this.#linked.set(id, [exchange.id]);
    }
    return [...links].slice(0, linksMax);
  }

  /** A fact that was forgotten during the import has missed the exchanges that were stored after that. */
  async forgetMissed(onRemoved: (id: string) => void): Promise<void> {
    const parts = new Set<string>();
    await inBatches([...this.#linked], requestsAtOnce, async ([fact, exchanges]) => {
      if ((await this.#presentIdOf(fact)) !== undefined) return;
      for (const prefix of exchanges)
        await this.#ask(() => eachWithPrefix(this.#node, { space: this.#space, prefix }, ({ id }) => parts.add(id)));
    });
    for (const id of parts) {
      await this.#ask(() => this.#node.forget(id, this.#space));
      onRemoved(id);
    }
  }

  /** Follows a fact through its moves between projects, and its unpinning. Undefined if it was forgotten. */
  async #presentIdOf(id: string | undefined, isFirst = true): Promise<string | undefined> {
    if (id === undefined) return undefined;
    const state = await this.#tombstones.stateOf(id);
    if (state !== 'forgotten') return state === 'stored' || isFirst ? id : undefined;
    return (await this.#presentIdOf(movedIdOf(id), false)) ?? this.#presentIdOf(unpinnedIdOf(id), false);
  }

  async mentionsForgotten({ mentions }: Exchange): Promise<boolean> {
    for (const id of mentions.map(withoutVersion)) {
      if (!this.#isForgotten.has(id)) this.#isForgotten.set(id, (await this.#presentIdOf(id)) === undefined);
      if (this.#isForgotten.get(id)) return true;
    }
    return false;
  }

  /** Whether the user has taken back what it dictates, no memory says anything like that, and the space has forgotten something. */
  async isWithdrawn({ dictation }: Exchange): Promise<boolean> {
    if (dictation?.isWithdrawn !== true) return false;
    const [{ facts, partial }, wording] = [await this.#factsLike(dictation.text), wordingOf(dictation.text, termsOf)];
    if (partial || facts.some(({ content }) => restating(content, termsOf)(wording))) return false;
    return Boolean((await this.#ask(() => this.#node.space(this.#space)))?.forgotten);
  }

  /** The facts that have exactly the dictated words, and are no record of an application or of another project. */
  async #dictatedIds({ dictation, project }: Exchange): Promise<string[]> {
    if (dictation === undefined) return [];
    return (await this.#factsLike(dictation.text)).facts
      .filter((fact) => spokenKey(fact.content) === spokenKey(dictation.text))
      .filter((fact) => recordOf(fact) === '' && relationOf(fact, project) !== 'other')
      .map(({ id }) => id);
  }

  async #factsLike(text: string): Promise<{ readonly facts: readonly Copy[]; readonly partial: boolean }> {
    const cue = { text: textStart(text, cueCharactersMax).replace(/\p{Surrogate}/gu, ' '), superseded: true };
    const { memories, partial } = await this.#search(cue, windows[1]);
    return { facts: memories.map(({ memory }) => memory).filter(({ id }) => filePrefixIn(id) === undefined), partial };
  }

  /** Undefined while the space does not exist. */
  #ask<Answer>(request: () => Promise<Answer>): Promise<Answer | undefined> {
    return withRetries(this.#cli, request).catch((error: unknown) => {
      if (isAbsent(error)) return undefined;
      throw error;
    });
  }
}

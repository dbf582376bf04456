/**
 * Ties an exchange to the facts that it has stored or asked to forget, so that a forget of one of them takes it along.
 *
 * A forget and an expiry leave the same tombstone. Only the transcript and the policy of the space tell them apart: a fact
 * that is gone has expired if its time has come, and was forgotten otherwise.
 */
import { parseDuration } from '@engram/kernel';
import { renamedIdsOf } from '@engram/agents/derived-memories';
import { inBatches } from '@engram/common/in-batches';
import { withoutVersion } from '@engram/agents/origins';
import type { Terminal } from '@engram/terminal';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Exchange, StoredFact } from './entries.js';
import { withRetries } from './retry.js';
import { isAbsent, requestsAtOnce, type Tombstones } from './tombstones.js';

/** Filters see no member of a longer array. */
const linksMax = 64;

/** The latest id of a fact, after its moves between projects and its unpinning. */
interface Whereabouts {
  readonly id: string;
  readonly isGone: boolean;
}

export interface Links {
  readonly ids: readonly string[];
  /** Whether one of the facts was forgotten. An expiry does not count. */
  readonly hasForgotten: boolean;
}

export class FactLinks {
  readonly #cli: Terminal;
  readonly #node: ApiClient;
  readonly #space: string;
  readonly #tombstones: Tombstones;
  readonly #whereabouts = new Map<string, Whereabouts>();
  /** By the id that its transcript gives a fact: the exchanges that this import has stored with a link to it. */
  readonly #added = new Map<string, { readonly fact: StoredFact; readonly exchanges: string[] }>();
  #ttlMs: Promise<number> | undefined;

  constructor(cli: Terminal, node: ApiClient, space: string, tombstones: Tombstones) {
    this.#cli = cli;
    this.#node = node;
    this.#space = space;
    this.#tombstones = tombstones;
  }

  async of({ facts }: Exchange): Promise<Links> {
    const ids = new Set<string>();
    let hasForgotten = false;
    for (const fact of facts) {
      const { id, isGone } = await this.#find(fact.id);
      ids.add(id);
      if (isGone && !(await this.#isDue(fact))) hasForgotten = true;
    }
    return { ids: [...ids].slice(0, linksMax), hasForgotten };
  }

  /** Notes that this import has stored a memory of an exchange with these facts. */
  noteStored(id: string, facts: readonly StoredFact[]): void {
    for (const fact of facts) {
      const added = this.#added.get(fact.id) ?? { fact, exchanges: [] };
      added.exchanges.push(id);
      this.#added.set(fact.id, added);
    }
  }

  /** A forget that came during the import has missed the exchanges that were stored after it. Completes it, and returns their ids. */
  async completeForgets(): Promise<string[]> {
    const missed = new Set<string>();
    await inBatches([...this.#added.values()], requestsAtOnce, async ({ fact, exchanges }) => {
      const { isGone } = await this.#follow(withoutVersion(fact.id));
      if (isGone && !(await this.#isDue(fact))) for (const id of exchanges) missed.add(id);
    });
    for (const id of missed) await this.#ask(() => this.#node.forget(id, this.#space));
    return [...missed];
  }

  /** Whether the exchange seems to mention a fact of its transcript that is gone. */
  async mentionsGone({ mentions }: Exchange): Promise<boolean> {
    for (const id of mentions) if ((await this.#find(id)).isGone) return true;
    return false;
  }

  /** A keyed fact is named without its version, so that a put leaves its exchanges, and the forget of its key finds them all. */
  async #find(version: string): Promise<Whereabouts> {
    const id = withoutVersion(version);
    const found = this.#whereabouts.get(id) ?? (await this.#follow(id));
    this.#whereabouts.set(id, found);
    return found;
  }

  async #follow(id: string): Promise<Whereabouts> {
    if ((await this.#tombstones.stateOf(id)) !== 'forgotten') return { id, isGone: false };
    for (const next of renamedIdsOf(id))
      if ((await this.#tombstones.stateOf(next)) !== 'unknown') return this.#follow(next);
    return { id, isGone: true };
  }

  async #isDue({ storedAtMs = Infinity, expiresAtMs = Infinity }: StoredFact): Promise<boolean> {
    this.#ttlMs ??= this.#ask(() => this.#node.space(this.#space)).then((space) => {
      const ttl = space?.policy.ttl;
      return ttl === undefined ? Infinity : parseDuration(ttl);
    });
    return Math.min(expiresAtMs, storedAtMs + (await this.#ttlMs)) <= Date.now();
  }

  /** Undefined while the space does not exist. */
  #ask<Answer>(request: () => Promise<Answer>): Promise<Answer | undefined> {
    return withRetries(this.#cli, request).catch((error: unknown) => {
      if (isAbsent(error)) return undefined;
      throw error;
    });
  }
}

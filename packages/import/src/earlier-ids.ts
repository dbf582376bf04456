/** Finds the memories that an earlier import has stored under another id than the one that they would get now. */
import { originKeys } from '@engram/agents/origins';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Draft } from './entries.js';
import { mem0IdOf, recordIdOf, withoutRecorded } from './ids.js';
import { dataMark } from './machine-data.js';
import { eachWithPrefix } from './prefix-list.js';
import { isSessionTag } from './tags.js';

/** The most memories that one import keeps track of. Beyond it, only a record with the same spelling is recognised. */
const memoriesMax = 100_000;

interface SpaceIds {
  /** Whether the space has memories under literal ids. New ones then get such ids too, so that a forgotten one stays forgotten. */
  readonly isLiteral: boolean;
  /** From the id that a record would get now to the id that it has. */
  readonly stored: Map<unknown, string>;
}

export class EarlierIds {
  readonly #client: Pick<ApiClient, 'list'>;
  readonly #spaces = new Map<string, SpaceIds>();
  #tracked = 0;

  constructor(client: Pick<ApiClient, 'list'>) {
    this.#client = client;
  }

  /** The id to send for a record. */
  async idOf({ id, literalId }: Draft, space: string): Promise<unknown> {
    if (literalId === undefined) return id;
    const { isLiteral, stored } = this.#spaces.get(space) ?? (await this.#scan(space));
    if (!isLiteral) return id;
    if (!stored.has(id) && this.#tracked++ < memoriesMax) stored.set(id, literalId);
    return stored.get(id) ?? literalId;
  }

  async #scan(space: string): Promise<SpaceIds> {
    const stored = new Map<unknown, string>();
    let hasLiteral = false;
    const mayRead = await eachWithPrefix(this.#client, { space, prefix: 'line-', memoriesMax }, (memory) => {
      const { id, content, when, stored_at: storedAt } = memory;
      const metadata = withoutRecorded(memory.metadata);
      const recordId = recordIdOf({ ...memory, metadata, when: when === storedAt ? undefined : when });
      const mem0Id = metadata['mem0'] === undefined ? undefined : mem0IdOf(content, metadata);
      // A memory that lacks a tag or a picture of its record does not have the hash of that record.
      const isReduced = [memory.metadata?.[originKeys.labels]].flat().some(isSessionTag) || content.includes(dataMark);
      hasLiteral ||= (recordId !== id && !isReduced) || mem0Id !== undefined;
      for (const key of [id, recordId, mem0Id]) if (key !== undefined) stored.set(key, id);
    });
    const ids = { isLiteral: hasLiteral || !mayRead, stored: hasLiteral ? stored : new Map<unknown, string>() };
    this.#tracked += ids.stored.size;
    this.#spaces.set(space, ids);
    return ids;
  }
}

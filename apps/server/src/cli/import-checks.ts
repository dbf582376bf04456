/** What an import can tell about a line by the rules of a node. */
import { EngramError, parseDuration } from '@engram/kernel';
import { checkMetadataKeys, expiryOf, pinnedTag, type Memory } from '@engram/memory/core';
import type { ApiClient } from './api-client.js';
import type { Chunk } from './import-lines.js';

type Line = Chunk['drafts'][number];

/** Why a node would refuse the reserved keys in the metadata of a line. Undefined if it would not. */
export function metadataFault({ json }: Line): string | undefined {
  try {
    checkMetadataKeys(JSON.parse(json) as Memory);
    return undefined;
  } catch (error) {
    if (error instanceof EngramError) return `${error.message} (${error.code})`;
    throw error;
  }
}

/** A node does not record why it forgot a memory. This tells from a line whether its memory would have expired by now. */
export class ExpiredLines {
  readonly #client: ApiClient;
  /** By space, in milliseconds. Only spaces that exist are asked for, which bounds it. */
  readonly #lifetimes = new Map<string, number>();

  constructor(client: ApiClient) {
    this.#client = client;
  }

  /** @param line One that a node has refused only because its id is forgotten, so its fields are valid. */
  async has({ json, storedAt }: Line, nowMs: number): Promise<boolean> {
    const draft = JSON.parse(json) as Partial<Memory> & { readonly memory_space?: string };
    if (draft.tags?.includes(pinnedTag) === true) return false;
    if ((expiryOf(draft) ?? Infinity) <= nowMs) return true;
    if (storedAt === undefined) return false;
    return Date.parse(storedAt) + (await this.#lifetimeMs(draft.memory_space ?? 'default')) <= nowMs;
  }

  async #lifetimeMs(space: string): Promise<number> {
    const known = this.#lifetimes.get(space);
    if (known !== undefined) return known;
    const ttl = await this.#client.space(space).then(
      ({ policy }) => policy.ttl,
      (error: unknown) => {
        // A key may write to a space that it may not read.
        if (error instanceof EngramError) return undefined;
        throw error;
      },
    );
    const ms = ttl === undefined ? Infinity : parseDuration(ttl);
    this.#lifetimes.set(space, ms);
    return ms;
  }
}

import { EngramError, parseDuration } from '@engram/kernel';
import { expiryOf, pinnedTag, type Memory } from '@engram/memory/internal/core';
import type { ApiClient } from '@engram/contract/client/api-client';
import type { Draft } from './entries.js';

/** Whether a memory of another product would be forgotten as soon as it is stored. */
export function hasExpired(expiresAt: string | undefined): boolean {
  return expiresAt !== undefined && Date.parse(expiresAt) <= Date.now();
}

/** A node does not record why it forgot a memory. This tells from a draft whether its memory would have expired by now. */
export class Lifetimes {
  readonly #client: Pick<ApiClient, 'space'>;
  /** By space, in milliseconds. Only spaces that exist are asked for, which bounds it. */
  readonly #lifetimes = new Map<string, number>();

  constructor(client: Pick<ApiClient, 'space'>) {
    this.#client = client;
  }

  /** @param draft One that a node has refused only because its id is forgotten, so its fields are valid. */
  async hasExpired({ fields, storedAt }: Draft, space: string, nowMs: number): Promise<boolean> {
    const memory = fields as Partial<Memory>;
    if (memory.tags?.includes(pinnedTag) === true) return false;
    if ((expiryOf(memory) ?? Infinity) <= nowMs) return true;
    if (storedAt === undefined) return false;
    return Date.parse(storedAt) + (await this.#lifetimeMs(space)) <= nowMs;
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

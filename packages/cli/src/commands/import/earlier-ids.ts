/** Finds the memories that an earlier import has stored under another id than the one that they would get now. */
import { EngramError } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { metadataFilterLimits } from '@engram/memory/core';
import type { Wire } from '@engram/api/http/types';
import type { ApiClient } from '../api-client.js';
import { remark, type Draft, type NotesFile, type Remark } from './entries.js';
import { mem0IdOf, noteTextOf, recordIdOf } from './ids.js';

/** The most memories that one import keeps track of. Beyond it, only a record with the same spelling is recognised. */
const memoriesMax = 100_000;
const pageSize = 1_000;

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

  /** The notes of a file. One that has moved to another heading gets the id under which it is stored. */
  async notesOf({ source, drafts }: NotesFile, space: string): Promise<readonly (Draft | Remark)[]> {
    const filter = `${metadataKeys.source}=${source}`;
    const present = new Set(drafts.map(({ id }) => id));
    const stored = new Set<unknown>();
    const lost = new Map<string, string[]>();
    if (filter.length <= metadataFilterLimits.charactersMax)
      await this.#each({ space, metadata: [filter] }, 'note-', (memory) => {
        stored.add(memory.id);
        const text = noteTextOf(memory);
        if (!present.has(memory.id)) lost.set(text, [...(lost.get(text) ?? []), memory.id]);
      });
    const moved = new Map<unknown, string>();
    const notes = drafts.map((draft) => {
      if (stored.has(draft.id)) return draft;
      const earlier = moved.get(draft.id) ?? lost.get(noteTextOf(draft.fields))?.pop();
      if (earlier !== undefined) moved.set(draft.id, earlier);
      return { ...draft, id: earlier ?? draft.id };
    });
    const text = 'a stored note that its file has lost or changed stays until `engram forget` removes it';
    return [...notes, ...[...lost.values()].flat().map((id) => remark(text, id))];
  }

  async #scan(space: string): Promise<SpaceIds> {
    const stored = new Map<unknown, string>();
    let hasLiteral = false;
    const mayRead = await this.#each({ space }, 'line-', (memory) => {
      const { id, content, when, stored_at: storedAt, metadata } = memory;
      const recordId = recordIdOf({ ...memory, when: when === storedAt ? undefined : when });
      const mem0Id = metadata?.['mem0'] === undefined ? undefined : mem0IdOf(content, metadata);
      hasLiteral ||= recordId !== id || mem0Id !== undefined;
      for (const key of [recordId, mem0Id]) if (key !== undefined) stored.set(key, id);
    });
    const ids = { isLiteral: hasLiteral || !mayRead, stored: hasLiteral ? stored : new Map<unknown, string>() };
    this.#tracked += ids.stored.size;
    this.#spaces.set(space, ids);
    return ids;
  }

  /** Visits the memories whose ids have the prefix. Returns false if the key may write to the space, but not read it. */
  async #each(
    where: { readonly space: string; readonly metadata?: readonly string[] },
    prefix: string,
    visit: (memory: Wire<'Memory'>) => void,
  ): Promise<boolean> {
    try {
      let cursor: string | undefined = prefix;
      for (let seen = 0; cursor?.startsWith(prefix) && seen < memoriesMax; seen += pageSize) {
        const { memories, next } = await this.#client.list({ ...where, cursor, limit: pageSize });
        for (const memory of memories) if (memory.id.startsWith(prefix)) visit(memory);
        cursor = next;
      }
      return true;
    } catch (error) {
      // A name that is no space is reported with each of its memories.
      if (!(error instanceof EngramError) || !['space_not_found', 'invalid_argument', 'forbidden'].includes(error.code))
        throw error;
      return error.code !== 'forbidden';
    }
  }
}

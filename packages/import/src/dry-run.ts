/** Takes the place of the node in a dry run: it applies the node's checks to each line, and stores nothing. */
import { createHash } from 'node:crypto';
import { EngramError, parseMemoryId, parseSpaceId } from '@engram/kernel';
import { checkMemory, type Memory } from '@engram/memory/internal/core';
import { checkKeyedId } from '@engram/memory/internal/node';
import { readJson } from '@engram/contract/requests/json-body';
import { parseTimestamp } from '@engram/common/rfc3339';
import { MemoryDraft } from '@engram/contract/schemas/memories';
import { requestValidators, validationError } from '@engram/contract/requests/validation';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient, BatchLine } from '@engram/contract/client/api-client';
import { remark, type Remark } from './entries.js';
import { defaultConfidence, recordIdOf, withoutRecorded } from './ids.js';
import { saysForgotten } from './tombstones.js';

/** A line that has passed the schema. */
export type Body = Partial<Wire<'Memory'>> & Pick<Wire<'Memory'>, 'id' | 'content'>;

/** What a second memory with the same id is compared with. A line without a time matches any time. */
export interface Fingerprint {
  readonly rest: string;
  readonly whenMs: number | undefined;
  readonly vector: string | undefined;
}

/** Repetitions are found among this many memories. */
const trackedMax = 250_000;

const isDraft = requestValidators([]).validate(MemoryDraft, 'body');

export class DryRun {
  /** Undefined when no node answers. */
  readonly #node: ApiClient | undefined;
  readonly #remark: (remark: Remark) => void;
  readonly #spaces = new Map<string, { readonly exists: boolean; dimension: number | undefined }>();
  readonly #planned = new Map<string, Fingerprint>();

  constructor(node: ApiClient | undefined, onRemark: (remark: Remark) => void) {
    this.#node = node;
    this.#remark = onRemark;
  }

  /** The results that `ApiClient.storeLines` would return. */
  async storeLines(lines: readonly string[]): Promise<BatchLine[]> {
    const results: BatchLine[] = [];
    for (const text of lines) {
      const line = results.length + 1;
      try {
        const memory = await checkLine(text);
        results.push({
          line,
          outcome: await this.#plan(memory),
        });
      } catch (error) {
        if (!(error instanceof EngramError)) throw error;
        const { code, message, retryable } = error;
        results.push({ line, outcome: 'refused', error: { code, message, retryable } });
      }
    }
    return results;
  }

  /** The result of a put whose condition holds. */
  async put({ memory_space: space = 'default', embedding }: Body): Promise<BatchLine> {
    fitDimension(space, this.#spaces.get(space) ?? (await this.#look(space)), embedding);
    return { line: 1, outcome: 'stored' };
  }

  async #plan({ space, id, embedding, body }: Memory & { readonly body: Body }): Promise<'stored' | 'already_stored'> {
    const state = this.#spaces.get(space) ?? (await this.#look(space));
    const key = `${space}/${id}`;
    const given = fingerprintOf(body);
    const earlier = this.#planned.get(key) ?? (state.exists ? await this.#stored(space, body) : undefined);
    if (earlier !== undefined) {
      if (isSame(given, earlier)) return 'already_stored';
      throw new EngramError('id_conflict', `Space ${space} already holds another memory under the id ${id}.`);
    }
    fitDimension(space, state, embedding);
    if (this.#planned.size < trackedMax) this.#planned.set(key, given);
    else this.#remark(remark(`repetitions were only looked for among the first ${trackedMax} memories`));
    return 'stored';
  }

  async #look(space: string): Promise<{ readonly exists: boolean; dimension: number | undefined }> {
    const summary = await this.#ask<Wire<'SpaceAnswer'>>(`spaces/${space}`);
    const state = { exists: summary !== undefined, dimension: summary?.dimension };
    // Several puts may have looked at once.
    if (!this.#spaces.has(space)) this.#spaces.set(space, state);
    return this.#spaces.get(space)!;
  }

  /** The node may have added the vector of a line that has none. */
  async #stored(space: string, { id, embedding }: Body): Promise<Fingerprint | undefined> {
    const include = embedding === undefined ? '' : '&include=embedding';
    const memory = await this.#ask<Wire<'Memory'>>(`memory/${encodeURIComponent(id)}?space=${space}${include}`);
    return memory && fingerprintOf(memory);
  }

  async #ask<T>(path: string): Promise<T | undefined> {
    try {
      return (await this.#node?.document(path)) as T | undefined;
    } catch (error) {
      if (!(error instanceof EngramError)) throw error;
      if (saysForgotten(error)) throw new EngramError('id_forgotten', error.message);
      if (error.code === 'forbidden')
        this.#remark(remark('the key may not read, so stored memories count as to store'));
      else if (error.code !== 'space_not_found' && error.code !== 'memory_not_found') throw error;
      return undefined;
    }
  }
}

/** @throws EngramError for a line that every node refuses */
export async function checkLine(text: string): Promise<Memory & { readonly body: Body }> {
  const value = await readJson(Buffer.from(text));
  if (!isDraft(value)) throw validationError(isDraft.errors, 'body');
  const body = value as Body;
  const { content, tags = [], confidence = defaultConfidence, embedding, when, metadata } = body;
  const memory = {
    space: parseSpaceId(body.memory_space ?? 'default'),
    id: parseMemoryId(body.id),
    content,
    tags,
    confidence,
    whenMs: when === undefined ? 0 : parseTimestamp('when', when),
    storedAtMs: 0,
    ...(embedding !== undefined && { embedding: Float32Array.from(embedding) }),
    ...(metadata !== undefined && { metadata: metadata as NonNullable<Memory['metadata']> }),
  };
  checkMemory(memory);
  checkKeyedId(memory);
  return { ...memory, body };
}

function fitDimension(
  space: string,
  state: { dimension: number | undefined },
  embedding: ArrayLike<number> | undefined,
): void {
  state.dimension ??= embedding?.length;
  if (embedding !== undefined && embedding.length !== state.dimension)
    throw new EngramError(
      'embedding_dimension_mismatch',
      `the embedding has ${embedding.length} dimensions, those of space ${space} have ${state.dimension}`,
    );
}

export function isSame(given: Fingerprint, earlier: Fingerprint): boolean {
  return (
    given.rest === earlier.rest &&
    given.vector === earlier.vector &&
    (given.whenMs === undefined || given.whenMs === earlier.whenMs)
  );
}

export function fingerprintOf({ content, tags = [], confidence, metadata, when, embedding }: Body): Fingerprint {
  return {
    rest: recordIdOf({ content, tags: [...new Set(tags)].sort(), confidence, metadata: withoutRecorded(metadata) }),
    whenMs: when === undefined ? undefined : parseTimestamp('when', when),
    vector: embedding && createHash('sha256').update(Float32Array.from(embedding)).digest('base64'),
  };
}

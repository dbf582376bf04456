import type { Durability, MemoryDraft, StoreResult } from '@engram/engine/internal/node';
import { parseMemoryId, type SpaceId } from '@engram/kernel';
import type { Memory, MemoryFilter } from '@engram/memory';
import { metadataWithKey } from '@engram/memory/internal/node';
import { parseMatch, parseMetadataFilter } from '../../metadata-filter.js';
import { formatTimestamp, parseTimestamp } from '@engram/common/rfc3339';
import type { Wire } from '@engram/contract/wire';

type FilterQuery = Pick<Wire<'ListQuery'>, 'after' | 'before' | 'metadata' | 'match'>;
type FilterFields = Pick<Wire<'Cue'>, 'after' | 'before' | 'metadata' | 'match'>;

export function draftOf(body: Wire<'MemoryDraft'>, space: SpaceId): MemoryDraft {
  const { id, content, tags = [], confidence, embedding, when, metadata } = body;
  const draft: { -readonly [Field in keyof MemoryDraft]: MemoryDraft[Field] } = { space, content, tags };
  if (id !== undefined) draft.id = parseMemoryId(id);
  if (confidence !== undefined) draft.confidence = confidence;
  if (embedding !== undefined) draft.embedding = Float32Array.from(embedding);
  if (when !== undefined) draft.whenMs = parseTimestamp('when', when);
  if (metadata !== undefined) draft.metadata = metadata as NonNullable<MemoryDraft['metadata']>;
  if (body.key !== undefined) draft.metadata = metadataWithKey(draft, body.key);
  return draft;
}

export function memoryFields(memory: Memory, include: 'embedding' | undefined): Wire<'Memory'> {
  const { id, space, content, tags, confidence, whenMs, storedAtMs, metadata, embedding } = memory;
  const storedAt = formatTimestamp(storedAtMs);
  const fields: Wire<'Memory'> = {
    id,
    memory_space: space,
    content,
    tags: tags as string[],
    confidence,
    when: whenMs === storedAtMs ? storedAt : formatTimestamp(whenMs),
    stored_at: storedAt,
  };
  if (metadata !== undefined) fields.metadata = metadata;
  if (include === 'embedding' && embedding !== undefined) fields.embedding = Array.from(embedding);
  return fields;
}

export function storedFields(
  { memory, durability }: StoreResult,
  include: 'embedding' | undefined,
): Wire<'StoredMemory'> {
  const fields = memoryFields(memory, include) as Wire<'StoredMemory'>;
  fields.durability = durabilityFields(durability);
  return fields;
}

/** The filter in the query of a list or a recall, as a body has it. */
export function filterIn({ after, before, metadata, match }: FilterQuery): FilterFields {
  return {
    ...(after === undefined ? {} : { after }),
    ...(before === undefined ? {} : { before }),
    ...(metadata === undefined ? {} : { metadata: parseMetadataFilter(metadata) }),
    ...(match === undefined ? {} : { match: parseMatch(match) }),
  };
}

export function filterOf({ after, before, metadata, match }: FilterFields): MemoryFilter {
  return {
    ...(metadata === undefined ? {} : { metadata }),
    ...(match === undefined ? {} : { match }),
    ...(after === undefined ? {} : { afterMs: parseTimestamp('after', after) }),
    ...(before === undefined ? {} : { beforeMs: parseTimestamp('before', before) }),
  };
}

/** Without the session token, which is in a header. */
export function durabilityFields({ requested, reached, copies }: Durability): Wire<'Durability'> {
  return { requested, reached, copies };
}

/** For an answer without a body. */
export function durabilityHeader({ requested, reached, copies }: Durability): string {
  return `requested=${requested}, reached=${reached}, copies=${copies}`;
}

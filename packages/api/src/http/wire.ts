/** Converts between JSON and the types of the engine. Parsing throws `invalid_argument` with the name of the field. */
import { parseDuration, parseMemoryId, parseSpaceId, type SpaceId } from '@engram/kernel';
import type { Cue, Memory, MemoryFilter, SpacePolicy, SpaceSummary, Pattern } from '@engram/memory';
import { placementOf, type PlacementView } from '@engram/cluster/node';
import type { Static, TSchema } from 'typebox';
import { retiredScoreParts } from '../deprecated.js';
import { durabilityOf, nodeHealthOf } from '../health/node-health.js';
import { peersOf, type Membership } from '@engram/cluster/internal/membership';
import {
  checkIdempotencyKey,
  coverageOf,
  type AckLevel,
  type BatchResult,
  type EngineStatus,
  type MemoryDraft,
  type Durability,
  type RecallAnswer,
  type StoreResult,
} from '@engram/engine/node';
import type { SpaceList } from '@engram/engine/node';
import { parseMetadataFilter } from '../metadata-filter.js';
import { clusterSummaryFields } from './cluster/fields.js';
import { errorFields } from './errors.js';
import type * as schemas from './schemas.js';
import { formatTimestamp, parseTimestamp } from './rfc3339.js';

export type Wire<Name extends keyof typeof schemas> = Static<Extract<(typeof schemas)[Name], TSchema>>;

type FilterQuery = Pick<Wire<'ListQuery'>, 'after' | 'before' | 'metadata'>;
type FilterFields = Pick<Wire<'Cue'>, 'after' | 'before' | 'metadata'>;

interface SpaceSources {
  readonly header: string | string[] | undefined;
  readonly query?: string | undefined;
  readonly body?: string | undefined;
}

/** The space of a request: the first of header, query, body, then `default`. It must be a valid space id. */
export function spaceOf({ header, query, body }: SpaceSources): SpaceId {
  return spaceOfRequest({ header, query }) ?? spaceOfBody(body);
}

/**
 * The space that the header or query names, which applies to everything in the body. If both are given, both must be
 * valid space ids, and the header wins.
 */
export function spaceOfRequest({ header, query }: Omit<SpaceSources, 'body'>): SpaceId | undefined {
  const ofHeader = header === undefined ? undefined : parseSpaceId(Array.isArray(header) ? header.join(', ') : header);
  const ofQuery = query === undefined ? undefined : parseSpaceId(query);
  return ofHeader ?? ofQuery;
}

export function spaceOfBody(body: string | undefined): SpaceId {
  return body === undefined ? ('default' as SpaceId) : parseSpaceId(body);
}

/** @throws EngramError `invalid_argument` unless the key is 1 to 255 printable ASCII characters. */
export function writeOptionsOf(
  ack: AckLevel | undefined,
  key: string | string[] | undefined,
): { ack?: AckLevel; idempotencyKey?: string } {
  const idempotencyKey = Array.isArray(key) ? key.join(', ') : key;
  if (idempotencyKey !== undefined) checkIdempotencyKey(idempotencyKey, 'the header Idempotency-Key');
  return { ...(ack === undefined ? {} : { ack }), ...(idempotencyKey === undefined ? {} : { idempotencyKey }) };
}

export function draftOf(body: Wire<'MemoryDraft'>, space: SpaceId): MemoryDraft {
  const { id, content, tags = [], confidence, embedding, when, metadata } = body;
  const draft: { -readonly [Field in keyof MemoryDraft]: MemoryDraft[Field] } = { space, content, tags };
  if (id !== undefined) draft.id = parseMemoryId(id);
  if (confidence !== undefined) draft.confidence = confidence;
  if (embedding !== undefined) draft.embedding = Float32Array.from(embedding);
  if (when !== undefined) draft.whenMs = parseTimestamp('when', when);
  if (metadata !== undefined) draft.metadata = metadata;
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
  if (metadata !== undefined) fields.metadata = metadata as Record<string, never>;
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

/** The result of one batch item, without its content, which the client already has. */
export function batchFields(result: BatchResult, requestId: string): Omit<Wire<'BatchResult'>, 'index'> {
  if (result.outcome === 'refused') return { outcome: 'refused', error: errorFields(result.error, requestId) };
  const { outcome, memory, durability } = result;
  return {
    outcome: outcome === 'stored' ? 'stored' : 'already_stored',
    id: memory.id,
    memory_space: memory.space,
    stored_at: formatTimestamp(memory.storedAtMs),
    durability: durabilityFields(durability),
  };
}

export function cueOf(cue: Wire<'Cue'>): Cue {
  const { text, embedding, tags, superseded } = cue;
  return {
    ...(text === undefined ? {} : { text }),
    ...(embedding === undefined ? {} : { embedding: Float32Array.from(embedding) }),
    ...(tags === undefined ? {} : { tags }),
    ...(superseded === undefined ? {} : { superseded }),
    ...filterOf(cue),
  };
}

/** The filter in the query of a list or a recall, as a body has it. */
export function filterIn({ after, before, metadata }: FilterQuery): FilterFields {
  return {
    ...(after === undefined ? {} : { after }),
    ...(before === undefined ? {} : { before }),
    ...(metadata === undefined ? {} : { metadata: parseMetadataFilter(metadata) }),
  };
}

export function filterOf({ after, before, metadata }: FilterFields): MemoryFilter {
  return {
    ...(metadata === undefined ? {} : { metadata }),
    ...(after === undefined ? {} : { afterMs: parseTimestamp('after', after) }),
    ...(before === undefined ? {} : { beforeMs: parseTimestamp('before', before) }),
  };
}

const roundedMs = (ms: number): number => Math.round(ms * 1_000) / 1_000;

export function recallFields(answer: RecallAnswer, include: 'embedding' | undefined): Wire<'RecallAnswer'> {
  const { memories, confidence, partial, missing, penalty, tookMs, patterns, asked, rerankSkipped } = answer;
  return {
    memories: memories.map(({ memory, score, confidence, parts }) => {
      // Spreading the fields into another object would add a twentieth to the time of a recall.
      const fields = memoryFields(memory, include) as Wire<'RecallAnswer'>['memories'][number];
      fields.confidence = confidence;
      fields.stated_confidence = memory.confidence;
      fields.score = score;
      if (parts !== undefined) fields.parts = { ...parts, ...retiredScoreParts };
      return fields;
    }),
    confidence,
    partial,
    missing: missing.map(({ partition, space, node, reason }) => ({
      partition,
      ...(space === undefined ? {} : { space }),
      ...(node === undefined ? {} : { node }),
      reason,
    })),
    penalty,
    coverage: coverageOf(penalty),
    took_ms: roundedMs(tookMs),
    ...(rerankSkipped !== undefined && { rerank_skipped: rerankSkipped }),
    ...(asked && {
      asked: asked.map(({ node, partitions, afterMs, tookMs }) => ({
        node,
        partitions,
        after_ms: roundedMs(afterMs),
        ...(tookMs === undefined ? {} : { took_ms: roundedMs(tookMs) }),
      })),
    }),
    ...(patterns && {
      patterns: patterns.map(({ space, sources, memories: others, ...pattern }) => ({
        ...pattern,
        memory_space: space,
        sources: [...sources],
        memories: others.map((memory) => memoryFields(memory, include)),
      })),
    }),
  };
}

/** Without the session token, which is in a header. */
export function durabilityFields({ requested, reached, copies }: Durability): Wire<'Durability'> {
  return { requested, reached, copies };
}

export function policyOf({ ack, partition_policy, ttl }: Wire<'SpacePolicy'>): SpacePolicy {
  return {
    ...(ack === undefined ? {} : { ack }),
    ...(partition_policy === undefined ? {} : { partitionPolicy: partition_policy }),
    ...(ttl === undefined ? {} : { ttlMs: parseDuration(ttl) }),
  };
}

/** @param self The node that answers. Without a cluster it is the primary of every space. */
export function spaceFields(summary: SpaceSummary, view: PlacementView, self: string): Wire<'SpaceAnswer'> {
  const { space, memories, forgotten, bytes, dimension, policy } = summary;
  const placement = placementOf(view, space);
  return {
    space,
    memories,
    forgotten,
    bytes,
    ...(dimension === undefined ? {} : { dimension }),
    policy: {
      ...(policy.ack === undefined ? {} : { ack: policy.ack }),
      ...(policy.partitionPolicy === undefined ? {} : { partition_policy: policy.partitionPolicy }),
      ...(policy.ttlMs === undefined ? {} : { ttl: durationText(policy.ttlMs) }),
    },
    primary: placement?.primary ?? self,
    replicas: [...(placement?.followers ?? [])],
  };
}

export function patternFields({ firstMs, lastMs, sources, why, ...pattern }: Pattern): PatternFields {
  return {
    ...pattern,
    sources: [...sources],
    first: formatTimestamp(firstMs),
    last: formatTimestamp(lastMs),
    reason: { ...why, words: [...why.words], each: [...why.each] },
  };
}

type PatternFields = Wire<'PatternsAnswer'>['patterns'][number];

/** The fields of a list of spaces that describe what is missing from it. */
export function missingFields({ missing }: SpaceList): Pick<Wire<'SpacesAnswer'>, 'partial' | 'missing'> {
  return {
    partial: missing.length > 0,
    missing: missing.map(({ partitions, node, reason }) => ({
      partitions: [...partitions],
      ...(node === undefined ? {} : { node }),
      reason,
    })),
  };
}

export function healthFields(
  status: EngineStatus,
  membership: Membership,
  placement: PlacementView,
): Omit<Wire<'Health'>, 'warnings'> {
  const { nodeId, version, uptimeMs } = status;
  const health = nodeHealthOf(status.health, membership, placement);
  return {
    status: health.status,
    node: nodeId,
    version,
    uptime_ms: uptimeMs,
    reasons: [...health.reasons],
    ...(membership.mode === 'single' ? {} : { cluster: clusterSummaryFields(membership, placement) }),
  };
}

export function statusFields(
  status: EngineStatus,
  membership: Membership,
  placement: PlacementView,
): Omit<Wire<'SystemStatus'>, 'warnings' | 'models'> {
  const { log, store } = status;
  const { ack, copies, copiesWanted } = durabilityOf(placement, membership);
  const health = nodeHealthOf(status.health, membership, placement);
  return {
    node: status.nodeId,
    version: status.version,
    status: health.status,
    reasons: [...health.reasons],
    durability: { ack, copies, copies_wanted: copiesWanted },
    started_at: formatTimestamp(status.startedAtMs),
    uptime_ms: status.uptimeMs,
    memories: status.memories,
    spaces: status.spaces,
    data_bytes: log.bytes + store.bytes,
    data_directory: status.dataDirectory,
    log: {
      state: log.state,
      ...(log.reason === undefined ? {} : { reason: log.reason }),
      first_lsn: log.firstLsn,
      next_lsn: log.nextLsn,
      durable_lsn: log.durableLsn,
      applied_lsn: status.appliedLsn,
      checkpointed_lsn: status.durableAppliedLsn,
      segments: log.segments,
      bytes: log.bytes,
      queued_bytes: log.queuedBytes,
    },
    peers: peersOf(membership),
  };
}

/** Formats a duration as a whole number of the largest possible unit. */
function durationText(ms: number): string {
  for (const [unit, unitMs] of [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['m', 60_000],
    ['s', 1_000],
  ] as const) {
    if (ms > 0 && ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  }
  return `${ms}ms`;
}

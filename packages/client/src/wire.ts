/** Converts between the JSON of the server and the types of this package. */
import { EngramError, fieldError, notNodeHint } from './engram-error.js';
import type {
  Cue,
  Draft,
  FoundMemory,
  JsonValue,
  Matched,
  Memory,
  MemoryFilter,
  RecallAnswer,
  ScoreParts,
} from './memories.js';

export interface WireMemory {
  readonly id: string;
  readonly memory_space: string;
  readonly content: string;
  readonly tags: readonly string[];
  readonly confidence: number;
  readonly when: string;
  readonly stored_at: string;
  readonly metadata?: Readonly<Record<string, JsonValue>>;
}

export interface WireAnswer {
  readonly memories: readonly (WireMemory & {
    readonly stated_confidence: number;
    readonly score: number;
    readonly parts?: ScoreParts;
    readonly context?: boolean;
    readonly matched?: Matched;
  })[];
  readonly confidence: number;
  readonly partial: boolean;
  readonly missing: RecallAnswer['missing'];
  readonly rerank_skipped?: string;
}

export interface WireError {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
  readonly retryable: boolean;
  readonly retry_after_ms?: number;
  readonly node?: string;
  readonly space?: string;
  readonly indeterminate?: boolean;
  readonly request_id?: string;
}

export function memoryOf({
  id,
  memory_space,
  content,
  tags,
  confidence,
  when,
  stored_at,
  metadata,
}: WireMemory): Memory {
  return {
    id,
    space: memory_space,
    content,
    tags,
    confidence,
    whenMs: Date.parse(when),
    storedAtMs: Date.parse(stored_at),
    ...(metadata !== undefined && { metadata }),
  };
}

export function answerOf({ memories, confidence, partial, missing, rerank_skipped }: WireAnswer): RecallAnswer {
  return {
    memories: memories.map(
      ({ score, confidence: reliance, stated_confidence, parts, context, matched, ...memory }) => ({
        memory: memoryOf({ ...memory, confidence: stated_confidence }),
        score,
        confidence: reliance,
        ...(parts !== undefined && { parts }),
        ...(context === true && { context }),
        ...(matched !== undefined && { matched }),
      }),
    ),
    confidence,
    partial,
    missing,
    ...(rerank_skipped !== undefined && { rerankSkipped: rerank_skipped }),
  };
}

/** Fields that are undefined are left out by `JSON.stringify`. The details may come from a memory that was read. */
export function draftFields({
  space,
  whenMs,
  embedding,
  partial: _,
  ...draft
}: Draft & Pick<FoundMemory, 'partial'>): object {
  return Object.assign(draft, {
    memory_space: space,
    when: timestamp('whenMs', whenMs),
    embedding: numbers(embedding),
  });
}

export function cueFields({ afterMs, beforeMs, embedding, ...cue }: Cue): object {
  return {
    ...cue,
    after: timestamp('afterMs', afterMs),
    before: timestamp('beforeMs', beforeMs),
    embedding: numbers(embedding),
  };
}

/** The same filter for a query. */
export function filterFields({ metadata = {}, match, ...times }: MemoryFilter): object {
  return {
    ...cueFields(times),
    metadata: Object.entries(metadata).map(([key, value]) => `${key}=${value}`),
    match: JSON.stringify(match),
  };
}

/** Anything but a typed array is left as it is, for `jsonOf` to judge. */
function numbers(vector: Float32Array | readonly number[] | undefined): readonly number[] | undefined {
  return ArrayBuffer.isView(vector) ? Array.from(vector) : vector;
}

function timestamp(field: string, ms: number | undefined): string | undefined {
  if (ms === undefined) return undefined;
  const date = new Date(ms);
  // `Date` takes null and booleans for the start of 1970.
  if (ms !== null && typeof ms !== 'boolean' && !Number.isNaN(date.getTime())) return date.toISOString();
  throw fieldError(
    field,
    `${field} is ${String(ms)}, which is not a valid time`,
    'Give milliseconds since 1970, such as Date.now().',
  );
}

/** The error that the JSON of a server describes. Any other answer did not come from a node. */
export function errorOf(status: number, text: string, url: string): EngramError {
  const wire = wireErrorIn(text);
  if (wire !== undefined) return errorIn(wire);
  const isOverloaded = status === 429 || (status >= 502 && status <= 504);
  return new EngramError(
    isOverloaded ? 'unavailable' : 'internal',
    `${url} returned ${status}, which is not a response of an Engram node`,
    {
      hint: notNodeHint,
      retryable: isOverloaded,
      // A proxy has passed the request on.
      ...((status === 502 || status === 504) && { details: { indeterminate: true } }),
    },
  );
}

export function errorIn(wire: WireError): EngramError {
  const { code, message, hint, retryable, node, space, indeterminate } = wire;
  const details = { retryAfterMs: wire.retry_after_ms, requestId: wire.request_id, node, space, indeterminate };
  return new EngramError(code, message, {
    hint,
    retryable,
    details: Object.fromEntries(Object.entries(details).filter(([, value]) => value !== undefined)),
  });
}

function wireErrorIn(text: string): WireError | undefined {
  try {
    const error = (JSON.parse(text) as { readonly error?: Partial<WireError> } | null)?.error;
    return typeof error?.code === 'string' && typeof error.message === 'string' ? (error as WireError) : undefined;
  } catch {
    return undefined;
  }
}

/** The query of a URL, without the fields that are undefined. */
export function query(fields: Readonly<Record<string, string | readonly string[] | number | undefined>>): string {
  const given = Object.entries(fields).flatMap(([name, values = []]) =>
    [values].flat().map((value) => [name, String(value)]),
  );
  return given.length ? `?${new URLSearchParams(given)}` : '';
}

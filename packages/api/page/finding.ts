/** Reads the memories that the user has chosen. */
import { originKeys } from '@engram/agents/origins';
import type { Memory, MemoryFilter, RecalledMemory } from '@engram/client';
import { dateAsTimestamp, firstMs, localZone, type Edge } from '@engram/common/zones';
import { metadataKeys } from '@engram/memory/internal/choices';
import { parseMatch } from '../src/metadata-filter.js';
import type { Choice } from './address.js';
import { mistake } from './errors.js';
import { memory as node } from './node.js';

/** Only the hit of a search says why it was found. */
export type Entry = Pick<RecalledMemory, 'memory'> & Partial<RecalledMemory>;

export interface Found {
  readonly entries: readonly Entry[];
  /** What could not be read. */
  readonly missing: readonly string[];
  /** The cursor of the next page of a space. */
  readonly next?: string | undefined;
  /** Whether a recall has filled its limit. */
  readonly isCut?: boolean;
}

const firstHits = 20;
/** The most that a node returns. */
export const hitsMax = 1_000;
const pageSize = 50;
/** Earlier versions are left out, so a page may take several lists to fill. */
const listsMax = 10;
const changeDates = 'Change the dates under Filters.';

/** One space is listed page by page. A search, and all spaces together, take a recall, which has no pages. */
export const isListed = ({ space, q }: Choice): boolean => space !== '' && q === '';

export function find(chosen: Choice, signal: AbortSignal): Promise<Found> {
  return isListed(chosen) ? list(chosen, signal) : recall(chosen, signal);
}

async function list(chosen: Choice, signal: AbortSignal): Promise<Found> {
  const { space, tag } = chosen;
  const order = chosen.order === 'oldest' ? 'oldest' : 'newest';
  const wanted = { space, order, limit: pageSize, signal, ...(tag && { tag }), ...filterOf(chosen) } as const;
  const memories: Memory[] = [];
  let next = chosen.after || undefined;
  let isPartial = false;
  for (let lists = 0; lists < listsMax && memories.length < pageSize; lists++) {
    const page = await node.list({ ...wanted, ...(next && { after: next }) });
    memories.push(...page.memories.filter(({ id }) => !page.superseded?.includes(id)));
    isPartial ||= page.partial;
    next = page.next;
    if (next === undefined) break;
  }
  const missing = isPartial ? ['a replica has responded, which may lack the latest writes'] : [];
  return { entries: memories.map((memory) => ({ memory })), missing, next };
}

async function recall(chosen: Choice, signal: AbortSignal): Promise<Found> {
  const { space, q, tag } = chosen;
  const limit = Math.min(Number(chosen.limit) || firstHits, hitsMax);
  // Without a text, the newest memories come first.
  const cue = { ...(q ? { text: q } : { afterMs: firstMs }), ...(tag && { tags: [tag] }), ...filterOf(chosen) };
  const { memories, missing } = await node.recall(cue, { space: space || '*', limit, explain: q !== '', signal });
  const reasons = new Set(missing.map(({ reason }) => reason));
  return { entries: memories, missing: [...reasons], isCut: memories.length === limit };
}

function filterOf({ project, memory_key, author, from, until, where }: Choice): MemoryFilter {
  const equal = { [originKeys.project]: project, [metadataKeys.key]: memory_key, [metadataKeys.writtenBy]: author };
  const metadata = Object.entries(equal).filter(([, value]) => value !== '');
  const conditions = where.split(';').map((condition) => condition.trim());
  const afterMs = from === '' ? undefined : edgeOf(from, 'first');
  const beforeMs = until === '' ? undefined : edgeOf(until, 'last') + 1;
  if ((afterMs ?? -Infinity) >= (beforeMs ?? Infinity)) throw mistake('From is later than Until.', changeDates);
  return {
    ...(metadata.length > 0 && { metadata: Object.fromEntries(metadata) }),
    ...(afterMs !== undefined && { afterMs }),
    ...(beforeMs !== undefined && { beforeMs }),
    ...(where && { match: parseMatch(conditions.filter(Boolean)) }),
  };
}

function edgeOf(date: string, edge: Edge): number {
  const timestamp = dateAsTimestamp(date, localZone, edge);
  if (timestamp === date) throw mistake(`“${date}” is not a date.`, changeDates);
  return Date.parse(timestamp);
}

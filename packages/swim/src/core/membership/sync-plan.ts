import type { NodeId } from '@engram/kernel';
import { bucketCount, compareClaims } from './digest.js';
import { isSameIdentity } from './member.js';
import type { MemberTable } from './member-table.js';
import type { DigestEntry } from '../transport/wire.js';

/** One step of a full sync, as the answering side lists it. */
export interface DigestPage {
  readonly buckets: readonly number[];
  readonly entries: readonly DigestEntry[];
  /** True if some differing buckets did not fit. */
  readonly more: boolean;
}

/**
 * All members of the buckets that differ from `fingerprints`. Lists whole buckets, starting with `first`, until
 * `entriesMax` is reached.
 */
export function digestPage(
  table: MemberTable,
  fingerprints: readonly number[],
  first: number,
  entriesMax: number,
): DigestPage {
  const buckets: number[] = [];
  const entries: DigestEntry[] = [];
  for (let i = 0; i < bucketCount; i++) {
    const bucket = (first + i) % bucketCount;
    if (table.fingerprints[bucket] === fingerprints[bucket]) continue;
    if (entries.length >= entriesMax) return { buckets, entries, more: true };
    buckets.push(bucket);
    for (const {
      member: { id, generation, incarnation, state, metadata },
    } of table.inBucket(bucket))
      entries.push({ id, generation, incarnation, state, metadataVersion: metadata.version });
  }
  return { buckets, entries, more: false };
}

/** The members that the asking side requests, and those that it offers. */
export interface Exchange {
  readonly wants: readonly NodeId[];
  readonly offers: readonly NodeId[];
}

/** The members in which one side is ahead, also if only by metadata. The caller compares `self`. */
export function exchangeFor(table: MemberTable, page: Pick<DigestPage, 'buckets' | 'entries'>, self: NodeId): Exchange {
  const wants: NodeId[] = [];
  const offers: NodeId[] = [];
  const listed = new Set<NodeId>([self]);
  for (const entry of page.entries) {
    if (entry.id === self) continue;
    listed.add(entry.id);
    const record = table.get(entry.id);
    const held = record?.isRumour ? undefined : record?.member;
    const order = held ? compareClaims(entry, held) : 'newer';
    const metadataAhead = held && isSameIdentity(entry, held) ? entry.metadataVersion - held.metadata.version : 0;
    if (order === 'newer' || metadataAhead > 0) wants.push(entry.id);
    if (order === 'older' || metadataAhead < 0) offers.push(entry.id);
  }
  for (const bucket of page.buckets) {
    for (const { member } of table.inBucket(bucket)) if (!listed.has(member.id)) offers.push(member.id);
  }
  return { wants, offers };
}

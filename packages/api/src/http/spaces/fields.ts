import { placementOf, type PlacementView } from '@engram/cluster/internal/node';
import type { AgedPattern, SpaceList } from '@engram/engine';
import { parseDuration } from '@engram/kernel';
import type { SpacePolicy, SpaceSummary } from '@engram/memory';
import { formatTimestamp } from '@engram/common/rfc3339';
import type { Wire } from '@engram/contract/wire';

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

export function patternFields({ firstMs, lastMs, sources, why, ageMs: _, ...pattern }: AgedPattern): PatternFields {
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

/** Counts how often each operation ran during each fault and each background job, so that a sweep shows which pairs never met. */
import { faultKinds } from '@engram/cluster/internal/simulation';
import { operations, type Call, type Operation } from './journal.js';
import type { Span } from './space-model.js';

const jobs = ['failover', 'move', 'hand-over', 'expiry', 'purge', 'backup', 'archive'] as const;
export type Job = (typeof jobs)[number];
const conditions = [...faultKinds, 'lost-disk', ...jobs] as const;

/** A time in which a fault or a job was under way. */
export interface Condition extends Span {
  readonly name: (typeof conditions)[number];
}

/** By `operation during condition`. */
export type Overlaps = Readonly<Record<string, number>>;

const pairOf = (operation: Operation, condition: string): string => `${operation} during ${condition}`;

/** The cluster of a restore takes no other requests, and has lost nothing yet. Everything else can meet. */
const isPossible = (operation: Operation, condition: Condition['name']): boolean =>
  operation !== 'restore' || !['move', 'expiry', 'purge', 'backup', 'archive', 'lost-disk'].includes(condition);

export function overlapsOf(calls: readonly Call[], during: readonly Condition[]): Overlaps {
  const counts: Record<string, number> = {};
  for (const { kinds, startMs, endMs } of calls) {
    const met = during.filter(({ fromMs, untilMs }) => fromMs <= endMs && startMs <= untilMs);
    for (const name of new Set(met.map((condition) => condition.name)))
      for (const kind of kinds) counts[pairOf(kind, name)] = (counts[pairOf(kind, name)] ?? 0) + 1;
  }
  return counts;
}

/** Adds up the overlaps of many runs. */
export class OverlapTable {
  readonly #counts = new Map<string, number>();

  add(overlaps: Overlaps): void {
    for (const [pair, count] of Object.entries(overlaps)) this.#counts.set(pair, (this.#counts.get(pair) ?? 0) + count);
  }

  neverMet(): readonly string[] {
    return operations.flatMap((operation) =>
      conditions
        .filter((condition) => isPossible(operation, condition))
        .map((condition) => pairOf(operation, condition))
        .filter((pair) => !this.#counts.has(pair)),
    );
  }

  /** A row for each fault and job, and a column for each operation. `-` marks a pair that cannot meet. */
  lines(): readonly string[] {
    const row = (name: string, cell: (operation: Operation) => string): string =>
      name.padEnd(15) + operations.map((each) => cell(each).padStart(Math.max(each.length, 6) + 1)).join('');
    const cell = (operation: Operation, condition: Condition['name']): string =>
      String(this.#counts.get(pairOf(operation, condition)) ?? (isPossible(operation, condition) ? 0 : '-'));
    return [row('during', (each) => each), ...conditions.map((name) => row(name, (each) => cell(each, name)))];
  }
}

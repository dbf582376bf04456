/**
 * Linearizability for each key. A record is absent, then has one value, then is removed for ever. So a history is linearizable if
 * two moments explain every answer: when the record was stored, and when it was removed. No orders need to be searched.
 */
import type { CheckResult, HistoryVerdict } from './check-history.js';
import { seconds } from './history-check.js';
import type { History, Operation } from './history.js';

/** With fewer reads that are judged, a history proves nothing. */
const readsLeast = 20;

/**
 * Checks the writes, the removals and the complete reads at the level `primary` for linearizability, key by key. A write that was
 * refused with the reason `id_conflict` or `id_forgotten`, and a removal that was refused with `memory_not_found` or
 * `space_not_found`, count as reads too. All writes must have asked for a quorum at least. A provisional one counts as one of
 * unknown outcome.
 */
export function checkLinearizability({ operations }: History): HistoryVerdict {
  const byKey = new Map<string, Operation[]>();
  for (const operation of operations) {
    if (operation.key === undefined) continue;
    const known = byKey.get(operation.key) ?? [];
    known.push(operation.provisional === true ? { ...operation, outcome: 'info' } : operation);
    byKey.set(operation.key, known);
  }
  const resultOf = (name: string, promise: string, find: (ofKey: readonly Operation[]) => Problem): CheckResult => {
    const found = [...byKey].flatMap(([key, ofKey]) => {
      const problem = find(ofKey);
      return problem ? [{ atMs: problem[0].endMs, text: `${key}: ${problem.map(described).join('; but ')}` }] : [];
    });
    const violations = found.sort((a, b) => a.atMs - b.atMs).map(({ atMs, text }) => `${seconds(atMs)}: ${text}`);
    return { name, promise, judged: byKey.size, violations };
  };
  const reads = operations.filter(isCurrentRead).length;
  return {
    checks: [
      resultOf('one-content', 'No two answers, from any replica, show different values under one key.', twoValues),
      resultOf('linearizable', 'The requests for each key have one order that keeps to real time.', outOfOrder),
    ],
    ...(reads < readsLeast && { void: `only ${reads} reads could be judged, and ${readsLeast} are needed` }),
  };
}

/** An answer, and those that contradict it. */
type Problem = readonly [Operation, ...Operation[]] | undefined;

const isCurrentRead = (operation: Operation): boolean =>
  operation.call === 'read' &&
  operation.outcome === 'ok' &&
  operation.level === 'primary' &&
  operation.partial !== true;
const showsValue = ({ outcome, value }: Operation): boolean => outcome === 'ok' && typeof value === 'string';
const isRefused = ({ outcome, reason = '' }: Operation, ...reasons: readonly string[]): boolean =>
  outcome === 'fail' && reasons.includes(reason);

function twoValues(operations: readonly Operation[]): Problem {
  const [first, ...others] = operations.filter(showsValue);
  const other = others.find(({ value }) => value !== first!.value);
  return other && [other, first!];
}

function outOfOrder(all: readonly Operation[]): Problem {
  const operations = all.filter((each) => each.call !== 'read' || isCurrentRead(each));
  const differing = twoValues(operations);
  if (differing) return differing;
  const shown = operations.find(showsValue);
  const conflicts = operations.filter((each) => isRefused(each, 'id_conflict'));
  const ownConflict = shown && conflicts.find(({ value }) => value === shown.value);
  if (ownConflict) return [ownConflict, shown];

  const present = [...operations.filter(showsValue), ...conflicts];
  const gone = operations.filter(
    (each) => (each.call === 'remove' && each.outcome === 'ok') || isRefused(each, 'id_forgotten'),
  );
  // The latest moment for the store suits the answers that found nothing best, and so does the earliest one for the removal.
  const stored = least([...present, ...gone], ({ endMs }) => endMs);
  if (stored === undefined) return undefined;
  // A node may have repeated a write by itself, and then found it removed.
  const writes = operations.filter(
    (each) =>
      each.call === 'write' &&
      (each.outcome !== 'fail' || isRefused(each, 'id_forgotten')) &&
      (shown ? each.value === shown.value : !conflicts.some(({ value }) => value === each.value)),
  );
  if (!writes.some(({ startMs }) => startMs <= stored.endMs)) return [stored];
  const neverStored = operations.find(
    (each) => isRefused(each, 'memory_not_found', 'space_not_found') && each.startMs > stored.endMs,
  );
  if (neverStored) return [neverStored, stored];

  const empty = operations.filter((each) => each.call === 'read' && each.value === null && each.startMs > stored.endMs);
  const removed = least([...gone, ...empty], ({ endMs }) => endMs);
  if (removed === undefined) return undefined;
  const removals = operations.filter(({ call, outcome }) => call === 'remove' && outcome !== 'fail');
  if (!removals.some(({ startMs }) => startMs <= removed.endMs)) return [removed, stored];
  const back = present.find(({ startMs }) => startMs > removed.endMs);
  return back && [back, removed];
}

function least(operations: readonly Operation[], of: (operation: Operation) => number): Operation | undefined {
  return operations.reduce<Operation | undefined>(
    (best, each) => (best && of(best) <= of(each) ? best : each),
    undefined,
  );
}

function described({ client, node, call, value, outcome, reason, startMs, endMs }: Operation): string {
  const what =
    call === 'remove' ? 'a removal' : `a ${call} of ${typeof value === 'string' ? JSON.stringify(value) : 'nothing'}`;
  const by = node === undefined ? client : `${client} through ${node}`;
  return `${what} by ${by} ${outcome === 'ok' ? 'succeeded' : `got ${reason}`} (${seconds(startMs)} to ${seconds(endMs)})`;
}

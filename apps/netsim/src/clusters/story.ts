import type { CheckResult } from '../run-plan.js';
import { momentOf } from '../checkers/checker.js';
import { noLease } from './clients.js';
import { impairments } from './conditions.js';
import { endOf, faultInWords, isRepair, listed, partitionList, type ClusterFault } from './fault.js';
import type { ClusterHistory } from './history.js';
import { partitionsOf, primaryChanges } from './leadership.js';
import { outages } from './outages.js';

/** One line of the transcript. */
export interface StoryLine {
  readonly atMs: number;
  readonly kind: 'fault' | 'repair' | 'trouble' | 'recovery' | 'news' | 'violation';
  readonly text: string;
}

/** Shorter times without a write are normal, and not worth a line. */
export const outageMsLeast = 1_000;
/** What happens within this time is told in one line. */
const togetherMs = 2_500;
/** How many violations of each check are told. The summary lists more of them. */
const violationsToldMax = 2;

/** Tells a run in the words of an operator, in the order of time. */
export function storyOf(history: ClusterHistory, checks: readonly CheckResult[]): readonly StoryLine[] {
  return [
    ...beginning(history),
    ...history.faults.flatMap((fault) => faultLines(fault, history)),
    ...starts(history),
    ...sightings(history),
    ...leases(history),
    ...takeovers(history),
    ...troubles(history),
    ...recoveries(history),
    ...ending(history),
    ...checks.flatMap((check) => broken(check, history)),
  ].sort((a, b) => a.atMs - b.atMs);
}

export const inSeconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
const counted = (count: number, what: string): string => `${count} ${what}${count === 1 ? '' : 's'}`;

/** Puts things together that have the same key and follow each other within `togetherMs`. */
export function together<T extends { readonly atMs: number }>(
  all: readonly T[],
  keyOf: (one: T) => string,
  withinMs = togetherMs,
): readonly (readonly [T, ...T[]])[] {
  const groups: [T, ...T[]][] = [];
  const open = new Map<string, [T, ...T[]]>();
  for (const one of all) {
    const key = keyOf(one);
    const group = open.get(key);
    if (group && one.atMs - (group.at(-1) as T).atMs <= withinMs) group.push(one);
    else {
      const started: [T, ...T[]] = [one];
      groups.push(started);
      open.set(key, started);
    }
  }
  return groups;
}

function beginning({ plan, formedAtMs, firstPrimaries }: ClusterHistory): readonly StoryLine[] {
  const leads = (name: string): number => firstPrimaries.filter((primary) => primary === name).length;
  const [first = '', ...others] = plan.names;
  const shares = others.every((name) => leads(name) === leads(first))
    ? `each is primary of ${counted(leads(first), 'partition')}`
    : `${first} is primary of ${counted(leads(first), 'partition')}, ${listed(others.map((name) => `${name} of ${leads(name)}`))}`;
  return [
    { atMs: 0, kind: 'news', text: `${listed(plan.names)} start` },
    { atMs: formedAtMs, kind: 'news', text: `they have formed a cluster, and ${shares}; clients write through all` },
  ];
}

function faultLines(fault: ClusterFault, history: ClusterHistory): readonly StoryLine[] {
  const [hit, ...others] = impairments([fault], history.endMs);
  const led =
    hit === undefined || others.length > 0
      ? []
      : partitionsOf(hit.node, fault.atMs, history.firstPrimaries, primaryChanges(history));
  const text = faultInWords(fault);
  const role =
    led.length === 0
      ? ''
      : `; ${text.startsWith(hit?.node ?? '') ? 'it' : hit?.node} is primary of ${partitionList(led)}`;
  const isPlanned = fault.kind === 'join' || fault.kind === 'stop';
  return [
    {
      atMs: fault.atMs,
      kind: isRepair(fault) ? 'repair' : isPlanned ? 'news' : 'fault',
      text: `${text}${role}`,
    },
    ...('forMs' in fault ? [{ atMs: endOf(fault), kind: 'repair', text: endInWords(fault) } as const] : []),
  ];
}

function endInWords({ kind, node }: Extract<ClusterFault, { forMs: number }>): string {
  if (kind === 'pause') return `${node} goes on`;
  if (kind === 'older-disk') return `${node} restarts from the older copy of its disk`;
  return `the disk of ${node} ${kind === 'full-disk' ? 'has room' : 'is fast'} again`;
}

/** Nodes that are ready after a start, or cannot start. */
const starts = ({ events, formedAtMs }: ClusterHistory): readonly StoryLine[] =>
  events.flatMap((event): readonly StoryLine[] => {
    const { atMs, node } = event;
    if (event.kind === 'start-failed')
      return [{ atMs, kind: 'trouble', text: `${node} does not start: ${event.about.reason}` }];
    if (event.kind !== 'ready' || atMs <= formedAtMs) return [];
    const wasThere = events.some((earlier) => earlier.node === node && earlier.kind === 'death' && earlier.atMs < atMs);
    return [{ atMs, kind: 'recovery', text: `${node} is ready${wasThere ? ': its replicas have caught up' : ''}` }];
  });

/** Who noticed that a node has died, or has left. */
function sightings({ events, faults, formedAtMs, endMs }: ClusterHistory): readonly StoryLine[] {
  const stopped = impairments(faults, endMs).filter(({ what }) => what === 'stopped');
  const seen = events.flatMap((event) => {
    if (event.kind !== 'member-changed' || event.atMs <= formedAtMs || event.about.isAlive) return [];
    const { atMs, node: observer } = event;
    const { member } = event.about;
    const hasLeft = stopped.some(({ node, fromMs, toMs }) => node === member && fromMs <= atMs && atMs < toMs);
    return [{ atMs, observer, member, hasLeft }];
  });
  const perMember = together(seen, ({ member }) => member).map((group) => ({
    ...group[0],
    observers: [...new Set(group.map(({ observer }) => observer))].sort(),
  }));
  return together(perMember, ({ observers, hasLeft }) => `${observers.join()} ${hasLeft}`).map((group) => {
    const [{ atMs, observers, hasLeft }] = group;
    const members = listed(group.map(({ member }) => member).sort());
    const [one, many] = hasLeft ? ['learns', 'learn'] : ['declares', 'declare'];
    const what = hasLeft ? `that ${members} has left` : `${members} dead`;
    return { atMs, kind: 'news', text: `${listed(observers)} ${observers.length === 1 ? one : many} ${what}` };
  });
}

/** Nodes that may not act as primary for a while, because no majority confirms that they may. */
function leases({ events, faults, formedAtMs, endMs }: ClusterHistory): readonly StoryLine[] {
  const stopped = impairments(faults, endMs).filter(({ what }) => what === 'stopped');
  const lost = new Set<string>();
  return events.flatMap((event): readonly StoryLine[] => {
    if (event.kind === 'death') lost.delete(event.node);
    if (event.kind !== 'lease-changed' || event.atMs <= formedAtMs) return [];
    const { atMs, node, about } = event;
    // A node that stops gives its lease back.
    if (stopped.some((each) => each.node === node && each.fromMs <= atMs && atMs <= each.toMs)) return [];
    if (about.isHeld) return lost.delete(node) ? [{ atMs, kind: 'recovery', text: `${node} has a lease again` }] : [];
    lost.add(node);
    return [{ atMs, kind: 'trouble', text: `${node} has lost its lease, and refuses writes as primary from now on` }];
  });
}

const takeovers = (history: ClusterHistory): readonly StoryLine[] =>
  together(primaryChanges(history), ({ from, to }) => `${from} ${to}`).map((group) => {
    const [{ atMs, from, to, isFailover }] = group;
    const led = partitionList(group.map(({ partition }) => partition));
    return isFailover
      ? { atMs, kind: 'recovery', text: `${to} takes over ${led} from ${from}` }
      : { atMs, kind: 'news', text: `${from} hands ${led} to ${to}` };
  });

/** Writes that failed, or whose outcome the client cannot know. */
function troubles({ writes }: ClusterHistory): readonly StoryLine[] {
  const bad = writes
    .filter(({ outcome }) => outcome !== 'acknowledged')
    .map((write) => ({ ...write, atMs: write.endMs }))
    .sort((a, b) => a.atMs - b.atMs);
  return together(bad, ({ node, reason }) => `${node} ${reason === noLease}`, 5_000).map((group) => {
    const [{ atMs, node }] = group;
    const lastMs = Math.max(...group.map(({ endMs }) => endMs));
    const until = lastMs - atMs > 1_000 ? ` until ${inSeconds(lastMs)}` : '';
    const failed = group.filter(({ outcome }) => outcome === 'failed').length;
    const unknown = group.length - failed;
    const open = 'may or may not be stored';
    const what =
      failed === 0
        ? `${counted(unknown, 'write')} through ${node} ${open}${until}`
        : `${counted(failed, 'write')} through ${node} ${failed === 1 ? 'fails' : 'fail'}${until}${unknown === 0 ? '' : `, and ${unknown} ${open}`}`;
    const reasons = new Set(group.map(({ reason = 'nobody knows why' }) => reason));
    return { atMs, kind: 'trouble', text: `${what}: ${[...reasons].join('; ')}` };
  });
}

/** Partitions that take writes again, with the writes that waited. */
function recoveries(history: ClusterHistory): readonly StoryLine[] {
  const long = outages(history)
    .filter(({ fromMs, toMs }) => toMs - fromMs >= outageMsLeast)
    .map((outage) => ({ ...outage, atMs: outage.toMs }))
    .sort((a, b) => a.atMs - b.atMs);
  return together(long, ({ isOver }) => String(isOver)).map((group) => {
    const partitions = [...new Set(group.map(({ partition }) => partition))];
    const longestMs = Math.max(...group.map(({ fromMs, toMs }) => toMs - fromMs));
    const { atMs } = group.at(-1) as (typeof group)[number];
    const who = `${partitionList(partitions)} ${partitions.length === 1 ? 'takes' : 'take'}`;
    if (!group[0].isOver) return { atMs, kind: 'trouble', text: `${who} no writes for ${inSeconds(longestMs)} now` };
    const waited = history.writes.filter(
      ({ partition, startMs, endMs, outcome }) =>
        outcome === 'acknowledged' &&
        endMs - startMs >= outageMsLeast / 2 &&
        group.some((outage) => outage.partition === partition && startMs < outage.toMs && endMs >= outage.toMs),
    ).length;
    return {
      atMs,
      kind: 'recovery',
      text: `${who} writes again after ${group.length === 1 ? '' : 'up to '}${inSeconds(longestMs)}${waited === 0 ? '' : `; ${counted(waited, 'write')} waited, and succeeded`}`,
    };
  });
}

function ending({ quietAtMs, equalAtMs, faults, replicas }: ClusterHistory): readonly StoryLine[] {
  const given = faults.flatMap((fault): readonly StoryLine[] => {
    if (fault.kind !== 'join') return [];
    const own = replicas.flatMap((holders, index) => (holders.some(({ node }) => node === fault.node) ? [index] : []));
    const text = `${fault.node} has ${own.length === 0 ? 'no replicas yet' : `replicas of ${partitionList(own)} by now`}`;
    return [{ atMs: quietAtMs, kind: 'news', text }];
  });
  return [
    { atMs: quietAtMs, kind: 'news', text: 'the clients stop' },
    ...given,
    ...(equalAtMs === undefined
      ? []
      : [{ atMs: equalAtMs, kind: 'recovery', text: 'all replicas are equal' } as const]),
  ];
}

function broken({ checker, violations }: CheckResult, { endMs }: ClusterHistory): readonly StoryLine[] {
  return violations.slice(0, violationsToldMax).map((text) => ({
    atMs: momentOf(text) ?? endMs,
    kind: 'violation',
    text: `${checker} is broken: ${text.replace(/^[\d.]+ s: /, '')}`,
  }));
}

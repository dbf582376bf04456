/** Judges each key as a register, by the times of calls alone. Filters, deletions and expiry may empty it. */
import { seconds } from '../checkers/checker.js';
import { markOf, type Shown } from './api.js';
import type { KeyWrite, Purge, Read, Version } from './journal.js';
import { isAcknowledged, isFirm, mayAct, type SpaceModel } from './space-model.js';

export const isKeyed = ({ id }: Shown): boolean => id.startsWith(':key:');

type Observation = Pick<Read, 'node' | 'startMs' | 'endMs' | 'restored'>;

interface Sighting extends Pick<Read, 'startMs' | 'endMs'> {
  readonly put: KeyWrite;
  readonly mayBeAhead: boolean;
}

export class KeyJudge {
  readonly #space: string;
  readonly #writes: readonly KeyWrite[];
  readonly #byContent: ReadonlyMap<string | undefined, KeyWrite>;
  readonly #model: SpaceModel;
  readonly #report: (atMs: number, text: string) => void;
  /** By when a write had taken effect: it was acknowledged, or a current read of its primary had shown it. */
  readonly #doneMs: Map<KeyWrite, number>;
  /** The puts that current reads have shown. They reveal the order of puts that overlap. */
  readonly #sightings: Sighting[] = [];

  constructor(
    space: string,
    writes: readonly KeyWrite[],
    model: SpaceModel,
    report: (atMs: number, text: string) => void,
  ) {
    this.#space = space;
    this.#writes = writes.filter(mayAct);
    this.#byContent = new Map(this.#writes.map((write) => [write.draft?.content, write]));
    this.#model = model;
    this.#report = report;
    this.#doneMs = new Map(writes.filter(isAcknowledged).map((write) => [write, write.endMs]));
  }

  read(read: Read, isCurrent: boolean): void {
    const { scope, node, endMs, mayBeAhead = false } = read;
    if (read.level === 'settled') this.#settle(read.startMs);
    const shown = new Map<string, KeyWrite>();
    for (const { content } of read.memories.filter(isKeyed)) {
      const put = this.#byContent.get(content);
      if (put === undefined || put.startMs > endMs || (scope.kind === 'key' && scope.key !== put.key)) {
        this.#report(endMs, `${node} has ${markOf(content)} in ${this.#space}, which nobody put there`);
        continue;
      }
      // Pages come from different moments, and stale ones from different pasts.
      if (shown.has(put.key) && (scope.kind !== 'pages' || (scope.order === 'id' && isCurrent)))
        this.#say(read, put.key, 'has two memories');
      shown.set(put.key, put);
      if (!isCurrent) continue;
      this.#has(read, put);
      if (read.restored) continue;
      this.#sightings.push({ startMs: read.startMs, endMs, mayBeAhead, put });
      if (!this.#doneMs.has(put) && !mayBeAhead) this.#doneMs.set(put, Math.max(endMs, put.endMs));
    }
    if (!isCurrent) return;
    for (const key of this.#keysIn(read)) if (!shown.has(key)) this.#lacks(read, key);
  }

  /** A conditional put that succeeds has read what it expected, and is the only one to replace that. */
  writes(): void {
    const replaced = new Set<string>();
    for (const write of this.#writes.filter(isAcknowledged)) {
      const { key, expected } = write;
      if (!isFirm(write)) this.#say(write, key, `was written as ${write.reached}`);
      if (expected === null) this.#lacks(write, key);
      if (!expected) continue;
      const put = this.#byContent.get(expected.content);
      if (put) this.#has(write, put);
      if (replaced.has(expected.id)) this.#say(write, key, `took two puts that expected ${markOf(expected.content)}`);
      replaced.add(expected.id);
    }
  }

  purge(purge: Purge): void {
    for (const put of this.#writes) {
      const file = put.draft && purge.onDisks.get(markOf(put.draft.content));
      if (file !== undefined && this.#successor(put, purge.startMs))
        this.#say(purge, put.key, `has the replaced ${described(put)} in ${file} after a purge`);
    }
  }

  /** A put that a follower has shown is on a quorum, so it has taken effect before the replicas are settled. */
  #settle(atMs: number): void {
    for (const { put } of this.#sightings) if (!this.#isDone(put, atMs)) this.#doneMs.set(put, atMs - 1);
  }

  #keysIn({ scope }: Read): Iterable<string> {
    if (scope.kind === 'key') return [scope.key];
    // A key is a word of its memory.
    if (scope.kind === 'recall') return [scope.word];
    const isWhole =
      scope.kind === 'list'
        ? scope.lastId === undefined
        : scope.kind === 'pages' && scope.order === 'id' && !scope.filter;
    return isWhole ? new Set(this.#writes.map(({ key }) => key)) : [];
  }

  #has(read: Observation, put: KeyWrite): void {
    const during = { fromMs: read.startMs, untilMs: read.endMs };
    const later =
      this.#successor(put, read.startMs) ??
      this.#shownAfter(put, read.startMs) ??
      this.#model.erasureOf(this.#versionOf(put), during, false);
    if (later) this.#say(read, put.key, `still has the ${described(put)} after the ${described(later)}`);
  }

  #lacks(read: Observation, key: string): void {
    const { startMs, endMs, restored } = read;
    const writes = this.#writes.filter((write) => write.key === key && write.startMs <= endMs);
    const done = writes.findLast((write) => this.#isDone(write, startMs));
    const mayEmpty = (write: KeyWrite): boolean => {
      if (this.#successor(write, startMs)) return false;
      if (write.draft === undefined) return true;
      const version = this.#versionOf(write);
      if (restored && this.#model.dueMs(version, restored.ttlMs) <= restored.readMs) return true;
      return this.#model.mayBeGone(version, { fromMs: write.startMs, untilMs: endMs });
    };
    if (done && !writes.some(mayEmpty)) this.#say(read, key, `has no memory after the ${described(done)}`);
  }

  /** A write that began after this one had taken effect, and has done so itself. */
  #successor(write: KeyWrite, byMs: number): KeyWrite | undefined {
    return this.#writes.find(
      (other) => other.key === write.key && this.#isDone(write, other.startMs) && this.#isDone(other, byMs),
    );
  }

  /** Another put that a read has shown, after this one had taken effect. */
  #shownAfter(write: KeyWrite, byMs: number): KeyWrite | undefined {
    return this.#sightings.find(({ put, startMs, endMs, mayBeAhead }) => {
      if (put === write || put.key !== write.key || endMs >= byMs) return false;
      return this.#isDone(write, startMs) && (!mayBeAhead || this.#isDone(put, byMs));
    })?.put;
  }

  #isDone(write: KeyWrite, byMs: number): boolean {
    return (this.#doneMs.get(write) ?? Infinity) < byMs;
  }

  #versionOf(put: KeyWrite): Version {
    return { space: this.#space, draft: put.draft!, hasKey: false, id: undefined, stores: [put] };
  }

  #say({ node, endMs }: Observation, key: string, text: string): void {
    this.#report(endMs, `on ${node}, the key ${this.#space}/${key} ${text}`);
  }
}

const described = ({ kinds, draft, node, startMs, endMs, outcome }: Omit<KeyWrite, 'key'>): string =>
  `${kinds[0]}${draft ? ` of ${markOf(draft.content)}` : ''} (${node}, ${seconds(startMs)} to ${seconds(endMs)}, ${outcome})`;

/** What each kind of map keeps in its file. */
import type { EngramError } from '@engram/kernel';
import type { HostParts } from '@engram/kernel/internal/node';
import type { LastWriteRecords } from '../core/last-write/last-write-records.js';
import type { MapRecords } from '../core/map-records.js';
import { deltaTreeOf, readTree, replacedTree, writesTree, type MapTree, type RecordId } from '../core/map-trees.js';
import { actorLine, lineOf, linesOf, recordsOf, type Format } from './map-file-format.js';

/** A file that has been read. */
export interface ReadFile {
  readonly bytes: Buffer;
  readonly name: string;
  readonly path: string;
  /** The error for a record that the map refuses. */
  misfit(key: string, cause: unknown): EngramError;
}

/** Without deltas, the whole record is written. */
export type Unsaved = RecordId & { readonly deltas: string[] | undefined };

export interface FileContent {
  /** The lowest format that can hold the records. */
  format(): Format;
  hasActor(): boolean;
  /** The line of the actor, or an empty text. */
  actorLine(): string;
  isSaved(tree: MapTree): boolean;
  allLines(): Iterable<string>;
  linesOf(changed: Iterable<Unsaved>, format: Format): Iterable<string>;
  load(file: ReadFile): void | Promise<void>;
}

const linesPerTurn = 2_048;

export function mergedContent(records: MapRecords<unknown>, host: HostParts, saveDeltas: boolean): FileContent {
  const { actor } = records;
  const hasActor = (): boolean => actor.name !== undefined;
  const wholeLine = (tree: MapTree, key: string): string => {
    const record = records.get(tree, key);
    return record === undefined ? '' : lineOf(tree, key, JSON.stringify(record));
  };
  return {
    format: () => (saveDeltas || hasActor() || records.hasCreations ? 2 : 1),
    hasActor,
    actorLine: () => (actor.name === undefined ? '' : lineOf(actorLine, actor.name, JSON.stringify(actor.peers))),
    isSaved: () => true,
    *allLines() {
      for (const [tree, key] of records.all()) yield wholeLine(tree, key);
    },
    linesOf: (changed, format) =>
      [...changed].flatMap(({ tree, key, deltas }) =>
        deltas && format === 2 ? deltas.map((delta) => lineOf(deltaTreeOf(tree), key, delta)) : wholeLine(tree, key),
      ),
    load({ bytes, name, path, misfit }) {
      let stored: [name: string, peers: unknown] | undefined;
      for (const [tree, key, record] of recordsOf(bytes, name, path)) {
        try {
          const read = readTree(tree);
          if (read) records.merge(read.tree, key, record, read.isDelta);
          else stored = [key, record];
        } catch (error) {
          throw misfit(key, error);
        }
      }
      if (stored) actor.load(...stored);
      // Only now, because a delta may have renewed its record.
      records.advance(host.wallClockMs());
      records.takeChanges();
    },
  };
}

/** Tied keys are not saved: those of this process end with it, and living owners send theirs again. */
export function lastWriteContent(records: LastWriteRecords, host: HostParts): FileContent {
  const wholeLine = (tree: MapTree, key: string): string => {
    const text = records.textOf(tree, key);
    return text === undefined ? '' : lineOf(tree, key, text);
  };
  /** Wherever a crash cuts the file, it must not call a set replaced and lack the later write. So those lines are read first, and go last. */
  function* inOrder(written: Iterable<string>, replaced: Iterable<string>): Iterable<string> {
    const last = Array.from(replaced, (key) => wholeLine(replacedTree, key));
    for (const key of written) yield wholeLine(writesTree, key);
    yield* last;
  }
  return {
    format: () => 3,
    hasActor: () => false,
    actorLine: () => '',
    isSaved: (tree) => tree === writesTree || tree === replacedTree,
    allLines: () => inOrder(records.keysOf(writesTree), records.keysOf(replacedTree)),
    linesOf(changed) {
      const written: string[] = [];
      const replaced: string[] = [];
      for (const { tree, key } of changed) (tree === writesTree ? written : replaced).push(key);
      return inOrder(written, replaced);
    },
    async load({ bytes, name, path, misfit }) {
      records.advance(host.wallClockMs());
      let lines = 0;
      for (const [tree, key, record] of linesOf(bytes, [3], name, path)) {
        try {
          records.mergeText(tree, key, JSON.stringify(record));
        } catch (error) {
          throw misfit(key, error);
        }
        records.takeChanges();
        lines += 1;
        if (lines % linesPerTurn === 0) await host.nextTurn();
      }
      // The horizon comes after the tombstones that it has passed.
      while (records.collect()) await host.nextTurn();
      records.takeChanges();
    },
  };
}

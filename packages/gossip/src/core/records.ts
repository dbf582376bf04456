import type { Change, MapTree } from './map-trees.js';
import type { Basis } from './shared-time.js';

/** What keeping a map equal needs of its content. Each kind of map implements it. */
export interface Records {
  /** The sets of records, in the order in which they are compared. Maps of different kinds have none in common. */
  readonly trees: readonly MapTree[];
  /** Whether changes may have a `delta`, and the two methods for deltas exist. */
  readonly hasDeltas: boolean;
  /** Of the deadlines that are merged next. The first one is that of the file. */
  basis: Basis;
  /** The JSON of a record, as it is sent and hashed. Undefined if there is none. */
  textOf(tree: string, key: string): string | undefined;
  /** Merges what `textOf` has returned in another process. Changes nothing if it throws. */
  mergeText(tree: string, key: string, text: string): void;
  /**
   * Every record, in an order in which an empty map can merge them. The iterator stays valid while the records change, and
   * leaves out none that exists all the while. It may include the `textOf`, which saves a lookup.
   */
  all(): IterableIterator<readonly [tree: MapTree, key: string, text?: string]>;
  /** The changes since the last call. */
  takeChanges(): readonly Change[];
  /**
   * The time of the map is about to step. A step forward postpones every deadline that was given by the present time, whoever gave
   * it. All holders come to about the same deadline, and the latest wins. A step back changes no deadline.
   * @param stepMs Is 0 if the own clock was set. No deadline then counts as given by the present time.
   */
  timeSteps(stepMs: number): void;

  /** Like `textOf`, with a digest in the place of the value. */
  digestOf?(tree: string, key: string): string | undefined;
  /** Returns false for a delta that comes too early. Changes nothing if it throws. */
  mergeDelta?(tree: string, key: string, text: string): boolean;
  /** How many milliseconds the timestamps are ahead of the wall clock, if they have leapt far ahead since the last call. */
  takeStampLead?(): number | undefined;
  /** A key of which a peer had writes of this process that its file lacked, if there was one since the last call. */
  takeRegained?(): string | undefined;
  readonly actor?: { readonly isInDoubt: boolean };
}

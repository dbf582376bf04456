/** What the comparison of searches needs from Engram and from each of its peers. */
import type { Caller } from '../rounds.js';

export const LIMIT = 10;

export type SearchKind = 'text' | 'vectors';

/** How many memories each owner has in a filtered search. */
export const ownerSizes = { user: 100, team: 1_000 } as const;
export type Owner = keyof typeof ownerSizes;

export interface Row {
  readonly id: number;
  readonly content: string;
  /** A JSON array. */
  readonly vector?: string;
  readonly owners?: Readonly<Record<Owner, number>>;
}

export type Query = ({ readonly words: readonly string[] } | { readonly vector: Float32Array }) & {
  readonly only?: readonly [Owner, number];
};

export interface Settings {
  /** Only memories that have every word match. That is much less work than ranking all that have any. */
  readonly allWords?: boolean;
  /** The length of the candidate list of HNSW. */
  readonly ef?: number;
}

export interface SearchServer {
  readonly pid: number;
  /** The texts of the best hits. */
  search(query: Query, settings: Settings): Promise<string[]>;
  /** Callers that send these queries in turn, from the one at `first`. */
  callers(queries: readonly Query[], settings: Settings, count: number, first: number): Promise<readonly Caller[]>;
  stop(): Promise<unknown>;
}

export interface Peer {
  readonly name: string;
  readonly kinds: readonly SearchKind[];
  /** Whether it is also measured with `allWords`. */
  readonly offersAllWords: boolean;
  /** Why it cannot run here, and how to install it. Undefined if it can. */
  missing(): string | undefined;
  version(): string;
  /** Stores the rows in an empty directory, builds the index and stops. */
  fill(directory: string, kind: SearchKind, batches: Iterable<readonly Row[]>): Promise<void>;
  start(directory: string, home: string): Promise<SearchServer>;
}

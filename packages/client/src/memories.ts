/** What callers pass and get. The names are those of `openMemoryNode()` in `@engram/engine`. */

/** A value that JSON can hold. */
export type JsonValue = null | boolean | number | string | readonly JsonValue[] | { readonly [key: string]: JsonValue };

/** A memory. It never changes once it is stored. */
export interface Memory {
  readonly id: string;
  readonly space: string;
  readonly content: string;
  readonly tags: readonly string[];
  /** How sure the writer was, from 0 to 1. */
  readonly confidence: number;
  /** When it happened, milliseconds since 1970. */
  readonly whenMs: number;
  /** When the server accepted it, milliseconds since 1970. */
  readonly storedAtMs: number;
  /** As it was stored. */
  readonly metadata?: Readonly<Record<string, JsonValue>>;
}

/** A memory that has just been stored. */
export type StoredMemory = Memory;

/** A memory that was read by its id or key, or by `all`. */
export interface FoundMemory extends Memory {
  /** Present if only a replica that may lack the latest writes has responded. The memory may have been replaced or forgotten. */
  readonly partial?: true;
}

/** How long a call may take, and what ends it earlier. */
export interface WithinTime {
  /** Milliseconds for all attempts together. @default that of the client */
  readonly timeoutMs?: number;
  /** Ends the call. It then rejects with the reason of the signal. */
  readonly signal?: AbortSignal;
}

/** Selects the space. A space is created with its first memory. */
export interface InSpace {
  /** 3 to 64 characters of a-z 0-9 _ -. @default that of the client */
  readonly space?: string;
}

/** How durable a write must be before its call resolves. */
export interface AtLevel {
  /** Replicas that must have it on disk. @default the policy of the space or the cluster */
  readonly ack?: 'local' | 'replica' | 'quorum' | 'all';
}

/** The optional fields of a memory, without its text. */
export interface MemoryDetails extends InSpace {
  /** @default a ULID that the client makes, so that each attempt stores the same memory */
  readonly id?: string;
  /** Labels to filter by. */
  readonly tags?: readonly string[];
  /** How sure the writer is, from 0 to 1. @default 0.7 */
  readonly confidence?: number;
  /** When it happened, milliseconds since 1970. @default now */
  readonly whenMs?: number;
  /** A vector of the text. All vectors of a space have the same length. */
  readonly embedding?: Float32Array | readonly number[];
  /**
   * Stored and returned unchanged, so what JSON would change is refused. Lists and recalls can filter by its values. `written_by` and `source` say who wrote the
   * memory and where it is from. `engram.supersedes` is the id of an earlier memory, which recalls then leave out.
   * `engram.expires_at` is a time, as `toISOString` writes it, at which the memory is forgotten for good.
   */
  readonly metadata?: Readonly<Record<string, JsonValue>>;
}

/** The optional fields of a put. */
export interface PutDetails extends Omit<MemoryDetails, 'id'> {
  /**
   * The id of the memory that the key must have, or `null` if it must have none. Otherwise the put fails with `version_conflict`.
   * `undefined` is refused, so write `read?.id ?? null`. @default no condition
   */
  readonly ifVersion?: string | null;
}

/** A memory of `rememberMany`. */
export interface Draft extends MemoryDetails {
  readonly content: string;
}

/**
 * What the value under one key must meet. All given operators apply together. Values are compared as texts, so `3` equals `"3"`,
 * and an array counts with each of its members.
 */
export interface Condition {
  /** It is this value, or an array with it. */
  readonly eq?: string | number | boolean;
  /** It is one of these values, or an array with one. */
  readonly in?: readonly (string | number | boolean)[];
  /** The opposite of `eq`, which a memory without the key meets too. */
  readonly ne?: string | number | boolean;
  /** The opposite of `in`. */
  readonly nin?: readonly (string | number | boolean)[];
  /** It is above this number, date or RFC 3339 time. */
  readonly gt?: number | string;
  /** It is at least this. */
  readonly gte?: number | string;
  /** It is below this. */
  readonly lt?: number | string;
  /** It is at most this. */
  readonly lte?: number | string;
}

/** Selects memories, in a recall or in a list. All given fields apply together. */
export interface MemoryFilter {
  /** Only memories that happened at this time or later. */
  readonly afterMs?: number;
  /** Only memories that happened before this time. */
  readonly beforeMs?: number;
  /**
   * Only memories whose metadata has these values, such as `{ written_by: 'ada' }`. They are compared as texts. A key whose
   * value is `undefined` or `null` is refused.
   */
  readonly metadata?: Readonly<Record<string, string | number | boolean>>;
  /** Only memories whose metadata meets these conditions, such as `{ score: { gte: 3 } }`. */
  readonly match?: Readonly<Record<string, Condition>>;
}

/** What a recall searches for. At least one field is required, and all given fields apply together. */
export interface Cue extends MemoryFilter {
  /** A question, a sentence, or keywords. */
  readonly text?: string;
  /** A vector to rank by. */
  readonly embedding?: Float32Array | readonly number[];
  /** A memory must have all of these tags. */
  readonly tags?: readonly string[];
  /** Whether memories that others supersede are found too. @default false */
  readonly superseded?: boolean;
}

/** Where and how to recall. */
export interface RecallFrom extends WithinTime {
  /** A space, several, or `*` for all of them. @default that of the client */
  readonly space?: string | readonly string[];
  /** 1 to 1000. @default 10 */
  readonly limit?: number;
  /** Leaves out memories with less confidence, from 0 to 1. @default 0 */
  readonly minConfidence?: number;
  /** Whether the answer contains the parts of each score, and the words that matched. @default false */
  readonly explain?: boolean;
}

/** The parts of a score. Their sum is the score. */
export interface ScoreParts {
  /** Words of the cue, or related words, in the memory itself. */
  readonly lexical: number;
  /** How similar the vectors are. */
  readonly vector: number;
  /** Parts of the cue that memories from the same time have. */
  readonly neighbours: number;
  /** How well the time of the memory fits a date in the cue. */
  readonly time: number;
  /** Later memories first, if the cue has neither text nor vector. */
  readonly recency: number;
  /** What a reranker added, on a node that has one. */
  readonly reranker?: number;
}

/** A part of a text that matched a cue. */
export interface MatchedWord {
  /** As it is written. In scripts without spaces, a run of matching characters. */
  readonly text: string;
  /** Its index in the content. */
  readonly start: number;
}

/** What a memory has in common with a cue, including related words and other spellings. */
export interface Matched {
  /** The first 64, in reading order. They do not overlap. */
  readonly words: readonly MatchedWord[];
  /** The tags that contain a matching word. */
  readonly tags: readonly string[];
}

/** A memory that answers a cue. */
export interface RecalledMemory {
  readonly memory: Memory;
  /** How well it answers the cue, from 0 to 1. */
  readonly score: number;
  /** How far to rely on it, from 0 to 1. */
  readonly confidence: number;
  /** With `explain`. */
  readonly parts?: ScoreParts;
  /** Present if it shares nothing with the cue, and was found only as a neighbour in time of a match. */
  readonly context?: true;
  /** With `explain`. */
  readonly matched?: Matched;
}

/** The answer to a recall. */
export interface RecallAnswer {
  /** Best first. */
  readonly memories: readonly RecalledMemory[];
  /** That of the best memory, less what is missing. */
  readonly confidence: number;
  /** Whether something could not be searched. */
  readonly partial: boolean;
  /** What could not be searched, and why. */
  readonly missing: readonly {
    readonly space?: string | undefined;
    readonly node?: string | undefined;
    readonly reason: string;
  }[];
  /** Why the reranker of the node was not used. The memories then have their first ranking. */
  readonly rerankSkipped?: string;
}

/** Which page of a space to list. */
export interface ListFrom extends InSpace, WithinTime, MemoryFilter {
  /** Only memories that have this tag. */
  readonly tag?: string;
  /** By id, or by `whenMs` from either end. @default 'id' */
  readonly order?: 'id' | 'oldest' | 'newest';
  /** 1 to 1000. @default 100 */
  readonly limit?: number;
  /** `next` of the page before. */
  readonly after?: string;
}

/** A page of a space. */
export interface Page {
  readonly memories: readonly Memory[];
  /** The ids of those of them that another memory supersedes, on whichever page that is. Absent if there are none. */
  readonly superseded?: readonly string[];
  /** Where the next page begins. Absent on the last page. */
  readonly next?: string;
  /** True if a replica answered for the primary, and the latest writes may be missing. */
  readonly partial: boolean;
}

/** The versions of a memory: those that it supersedes, itself, and those that supersede it. */
export interface History {
  /** Each comes after the one that it supersedes. Empty if there is no such memory. */
  readonly memories: readonly Memory[];
  /** Why there may be further versions, such as a forgotten one. */
  readonly missing: readonly string[];
  /** Present if only a replica that may lack the latest writes has responded. */
  readonly partial?: true;
}

/** A space, and how much is in it. */
export interface Space {
  readonly space: string;
  readonly memories: number;
  readonly bytes: number;
  /** The length of its vectors, if it has any. */
  readonly dimension?: number;
}

/** The spaces of the cluster. */
export interface SpaceList {
  readonly spaces: readonly Space[];
  /** True if nodes could not be asked, and spaces may be missing. */
  readonly partial: boolean;
  /** The `after` of the next page. Absent on the last one. */
  readonly next?: string;
}

/** Selects a page of the spaces. */
export interface SpacesFrom {
  /** At most this many, up to 10 000. @default all */
  readonly limit?: number;
  /** Only names that sort behind this one. */
  readonly after?: string;
}

/** How `rememberMany` is getting on, and in the end its result. */
export interface Progress {
  /** Memories that are stored, those that were stored before included. */
  readonly stored: number;
  /** How many were refused. */
  readonly refused: number;
  /** The first hundred refusals: the position among all memories, counted from 0, and why. */
  readonly refusals: readonly { readonly index: number; readonly error: Error }[];
}

/** An event of the cluster, such as `member_alive`. */
export interface ClusterEvent {
  readonly type: string;
  readonly data: unknown;
}

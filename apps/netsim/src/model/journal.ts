/** What the clients of a run asked, and what they were told. The model judges nothing else. */
import type { Consistency, Draft, Filter, Level, ListTerms, Outcome, Policy, Shown, Stored, Written } from './api.js';

export const operations = [
  'store',
  'batch',
  'retry',
  'correction',
  'vector',
  'forget',
  'put',
  'forget-key',
  'filter',
  'policy',
  'deletion',
  'reuse',
  'resolve',
  'read',
  'purge',
  'backup',
  'restore',
  'finalize',
  'join',
  'removal',
] as const;
export type Operation = (typeof operations)[number];

/** One request, or the few that make one operation. It is `unknown` and ends never until its response arrives. */
export interface Call {
  readonly kinds: readonly Operation[];
  readonly node: string;
  readonly startMs: number;
  endMs: number;
  outcome: Outcome<unknown>['outcome'];
  code?: string;
}

export interface Write extends Call, Partial<Mutable<Written>> {
  /** The level that the request named. */
  readonly ack?: Level | undefined;
  /** Whether a quorum confirms a refusal too. */
  readonly isLinearizable?: boolean;
}

export interface Store extends Write, Partial<Mutable<Omit<Stored, 'reached'>>> {}

/** One content, and all attempts to store it. */
export interface Version {
  readonly space: string;
  readonly draft: Draft;
  readonly hasKey: boolean;
  /** That of the draft, or else the first that a node has reported. */
  id: string | undefined;
  readonly stores: Store[];
}

export interface Forget extends Write {
  readonly id: string;
}

/** All attempts of a put, or without a draft, of the forget of a key. */
export interface KeyWrite extends Write {
  readonly key: string;
  readonly draft?: Draft;
  /** What a conditional put expects. */
  readonly expected?: Shown | null | undefined;
}

/** All pages of a forget by filter. */
export interface FilterForget extends Write {
  readonly filter: Filter;
  /** Whether no page has named a missing node. */
  isComplete: boolean;
}

export interface PolicyChange extends Call {
  readonly policy: Policy;
}

export interface Deletion extends Call {
  /** Undefined if the request names none, and deletes whatever the space has when it arrives. */
  readonly generation: number | undefined;
  /** When the client began to ask for the generation. The deletion covers what the space had by then. */
  readonly askedMs: number;
}

/** What a read must return, as far as the space has it. */
export type Scope =
  | { readonly kind: 'get'; readonly id: string }
  | { readonly kind: 'key'; readonly key: string }
  /** `lastId` ends a page that is not the last. */
  | { readonly kind: 'list'; readonly lastId?: string }
  /** All pages of a list, each from any node. */
  | ({ readonly kind: 'pages' } & Pick<ListTerms, 'order' | 'filter'>)
  | { readonly kind: 'recall'; readonly word: string };

export interface Read extends Pick<Call, 'node' | 'startMs' | 'endMs'> {
  readonly scope: Scope;
  /**
   * The consistency of the request; `any` also for a response that says that it is partial. `settled` is a replica after all faults
   * and hand-overs, and `restored` is the restore of a backup, with the times of the backup.
   */
  readonly level: Consistency | 'settled' | 'restored';
  /** Whether the request did not accept any replica, and its response says that it is partial. */
  readonly fellBack?: boolean;
  /** Whether a follower may have answered. It can learn before the primary that a write has reached a quorum. */
  readonly mayBeAhead?: boolean;
  readonly memories: readonly Shown[];
  /** Of a restore: the time to live of the restored space, and when it was read. Expiry goes on there. */
  readonly restored?: { readonly ttlMs: number | undefined; readonly readMs: number };
}

export interface PolicyRead extends Pick<Call, 'node' | 'startMs' | 'endMs'> {
  readonly policy: Policy;
}

/** A purge that said `done`, and what the disks had afterwards. */
export interface Purge extends Call {
  readonly onDisks: ReadonlyMap<string, string>;
}

export class SpaceJournal {
  readonly versions: Version[] = [];
  readonly forgets: Forget[] = [];
  readonly keyWrites: KeyWrite[] = [];
  readonly filters: FilterForget[] = [];
  readonly policies: PolicyChange[] = [];
  readonly deletions: Deletion[] = [];
  readonly reads: Read[] = [];
  /** Only those that claim to be current. */
  readonly policyReads: PolicyRead[] = [];
  /** Ids whose conflict a client has tried to resolve. That copies their versions to further ids. */
  readonly resolvedIds = new Set<string>();
}

export class Journal {
  readonly spaces = new Map<string, SpaceJournal>();
  readonly calls: Call[] = [];
  readonly purges: Purge[] = [];
  /** Calls that have changed something. A batch counts once. */
  acknowledged = 0;
  readonly #nowMs: () => number;

  constructor(spaces: readonly string[], nowMs: () => number) {
    for (const space of spaces) this.spaces.set(space, new SpaceJournal());
    this.#nowMs = nowMs;
  }

  of(space: string): SpaceJournal {
    return this.spaces.get(space)!;
  }

  begin<Terms extends object>(kinds: readonly Operation[], node: string, terms: Terms): Call & Terms {
    const call: Call & Terms = { ...terms, kinds, node, startMs: this.#nowMs(), endMs: Infinity, outcome: 'unknown' };
    this.calls.push(call);
    return call;
  }

  /** Records the end of a call, and returns the response. */
  end<Result>(call: Call, response: Outcome<Result>): Outcome<Result> {
    settle(call, response, this.#nowMs());
    if (response.outcome === 'ok' && !call.kinds.includes('read')) this.acknowledged++;
    return response;
  }
}

export function settle(call: Call, response: Outcome<unknown>, nowMs: number): void {
  call.endMs = nowMs;
  call.outcome = response.outcome;
  if (response.outcome !== 'ok') call.code = response.code;
}

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };

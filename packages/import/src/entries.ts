/** What the reader of each form yields. */
import { metadataKeys } from '@engram/memory/internal/choices';
import type { Project } from '@engram/agents/origins';
import type { Time } from './times.js';

export type Fields = Readonly<Record<string, unknown>>;

export interface Times {
  readonly when?: string | undefined;
  readonly expires?: string | undefined;
}

/** A memory that is ready to be sent. `place` says where it is in the input, such as `line 7`. */
export interface Draft {
  readonly kind: 'draft';
  readonly place: string;
  /** The body of a store request, without the id. */
  readonly fields: Fields;
  /** Not checked yet if the input gave it. */
  readonly id: unknown;
  /** Whether the id is a hash of the memory. A memory with that id is then the same one, even if details differ. */
  readonly isDerived: boolean;
  /** The hash of the record as it is spelled, for records that can be spelled in several ways. See `ids.ts`. */
  readonly literalId?: string;
  /** The body that an earlier release sent under the same id, if that was another one. */
  readonly earlierFields?: Fields;
  /** The fields to which release 0.8.0 gave other values, under the same id. */
  readonly released?: Fields;
  /** The body without what the import has recorded of its origin. */
  readonly bareFields?: Fields;
  /** What its times mean on this machine. Readers leave those without a zone in UTC, so that ids do not depend on the machine. */
  readonly localTimes?: Times;
  /** The times that `localTimes` have replaced. Release 0.8.0 stored these. */
  readonly utcTimes?: Times;
  /** See `originKeys.labels`. */
  readonly labels?: readonly string[];
  /** Of a row: what an earlier import may have made of it. See `former-rows.ts`. */
  readonly formers?: readonly Draft[];
  /** Of a row: its hash, also if it has an id of its own. */
  readonly derivedId?: string;
  /** Whether the record is the body of a store request, whose text is stored whatever it is. */
  readonly isRequest?: boolean;
  /** Of a memory of mem0: whose it is. */
  readonly user?: string;
  /** When it was stored before it was exported. */
  readonly storedAt?: string;
}

export interface Failure {
  readonly kind: 'failure';
  readonly place: string;
  readonly reason: string;
  /** Failures with one cause get one message. @default the reason without its values */
  readonly cause?: string;
}

/** Something that was left out or assumed. Equal texts are reported once. */
export interface Remark {
  readonly kind: 'remark';
  readonly place?: string;
  readonly text: string;
  /** In an import of chats: what the text is about. The one note for a text lists all its names. */
  readonly name?: string;
}

/** A memory that the other product has let expire. */
export interface Expired {
  readonly kind: 'expired';
}

/** A note of a file. Its id and its position depend on what is stored of that file. */
export interface FileNote {
  readonly kind: 'note';
  readonly place: string;
  readonly fields: Fields;
  /** The time in its fields, as it is written. */
  readonly time?: Time | undefined;
  /** See `noteKeyOf`. */
  readonly key: string;
  /** The ids that release 0.2.0 may have given it. */
  earlierIds(): readonly string[];
}

/** A request in a conversation, with what came of it. */
export interface Exchange {
  readonly kind: 'exchange';
  readonly place: string;
  /** Whether it begins its conversation. */
  readonly isFirst: boolean;
  /** See `exchangeIdOf`. */
  readonly id: string;
  /** The bodies of its memories. A long one has several, and one that says nothing has none. */
  readonly parts: readonly Fields[];
  /** See `originKeys.steps`. */
  readonly steps: number;
  readonly project: Project | undefined;
  /** The facts that its calls of `remember` have stored, and those that its calls of `forget` name. */
  readonly facts: readonly StoredFact[];
  /** The ids of the other facts in its transcript that it seems to mention. */
  readonly mentions: readonly string[];
  /** Whether its request dictates a fact that the user has then asked to forget. */
  readonly isWithdrawn: boolean;
  /** Whether it has the text of a memory that its own transcript shows to be forgotten. That holds on every node. */
  readonly hasForgotten?: boolean;
  /** How many were masked. */
  readonly secrets: number;
  /** Undefined for the transcript of an agent. */
  readonly exportedBy?: 'ChatGPT' | 'Claude';
  /** Of a request that a branch has copied: its id in the chat that had it first, and the id of the answer's last message. */
  readonly copyOf?: { readonly id: string; readonly answer: unknown };
  /** It is older than its chat, which does not name the chat that had it first. `request` is among the `ownRequests` of that. */
  readonly unmarkedCopy?: { readonly request: string; readonly answer: unknown };
  /** With the first exchange of an exported chat: a key for each request that is no copy, also in abandoned branches. */
  readonly ownRequests?: readonly string[];
  /** The ids that release 0.3.0 gave its messages. */
  readonly earlierIds: readonly string[];
  /** Those of the messages that its text has. */
  readonly keptEarlierIds: readonly string[];
}

export interface StoredFact {
  readonly id: string;
  readonly storedAtMs?: number | undefined;
  readonly expiresAtMs?: number | undefined;
}

/** A file of a folder that has no note. */
export interface EmptyFile {
  readonly kind: 'empty-file';
  readonly place: string;
}

export type Entry = Draft | Failure | Remark | Expired | FileNote | Exchange | EmptyFile;

export function failure(place: string, reason: string): Failure {
  return { kind: 'failure', place, reason };
}

export function remark(text: string, place?: string): Remark {
  return { kind: 'remark', text, ...(place !== undefined && { place }) };
}

/** What a reader returns, without the remarks that it yields. */
export function resultOf<Result>(reader: Generator<Entry, Result>): Result {
  for (;;) {
    const step = reader.next();
    if (step.done === true) return step.value;
  }
}

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Not checked yet. */
export function keyIn({ key, metadata }: Fields): unknown {
  return key !== undefined || !isObject(metadata) ? key : metadata[metadataKeys.key];
}

/** Whether a store of these fields would put a key. */
export function writesKey(fields: Fields): boolean {
  const corrected = isObject(fields['metadata']) && fields['metadata'][metadataKeys.supersedes];
  return (
    keyIn(fields) !== undefined || (typeof corrected === 'string' && /^:key:[\w-]{22}:[\da-f]{40}$/.test(corrected))
  );
}

export function isText(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== '';
}

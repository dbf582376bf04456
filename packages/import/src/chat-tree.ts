/** A conversation in an export of ChatGPT or Claude. Each edited request and each repeated answer begins a branch. */
import { plainName } from './columns.js';
import { isObject, isText, type Fields } from './entries.js';
import { parseJson } from './json-values.js';
import { localOf, readTime } from './times.js';

/** A canvas, an artifact or a report. */
export interface Document {
  readonly kind: 'document';
  readonly key: unknown;
  readonly title: unknown;
  readonly text: string;
  /** No edit is meant for it. */
  readonly isFinal?: boolean;
}

export interface Edit {
  readonly newText: string;
  /** Undefined if the edit does not fit the text. */
  applyTo(text: string): string | undefined;
}

export interface Edits {
  readonly kind: 'edits';
  /** Undefined for the document that was written last. */
  readonly key: unknown;
  readonly edits: readonly Edit[];
}

/** What the user saw of a message. The call of a tool and content of an unknown kind are only named. */
export type Shown = string | Document | Edits | { readonly kind: 'tool' | 'unknown'; readonly name: unknown };

export interface ChatMessage {
  readonly id: unknown;
  readonly parent: unknown;
  /** Undefined for a hidden message, and for one of the system or of a tool. The ids of exchanges depend on it. */
  readonly speaker: 'User' | 'Assistant' | 'unknown' | undefined;
  /** A message without a speaker can show a part of the answer. */
  readonly shown: readonly Shown[];
  readonly whenMs: number | undefined;
  /** The id of the chat from which this message and those before it were copied. */
  readonly branchedFrom?: unknown;
}

export interface ChatTree {
  readonly product: 'ChatGPT' | 'Claude';
  readonly id: unknown;
  readonly title: unknown;
  readonly createdMs: number | undefined;
  readonly updatedMs: number | undefined;
  /** Of all branches. */
  readonly messages: readonly ChatMessage[];
  /** The id of the message that the user saw last, if the export has it. */
  readonly current: unknown;
}

const steeringKey = /(^|_)(id|kind|type|style|color|mode|view|lang)$/;

const speakers = new Map<string, ChatMessage['speaker']>([
  ['user', 'User'],
  ['human', 'User'],
  ['assistant', 'Assistant'],
  ['system', undefined],
  ['developer', undefined],
  ['tool', undefined],
]);

export function speakerOf(role: unknown): ChatMessage['speaker'] {
  const name = typeof role === 'string' ? plainName(role.normalize('NFKC')) : '';
  return speakers.has(name) ? speakers.get(name) : 'unknown';
}

/** The messages that the user saw last, in their order. */
export function lastSeenBranch({ messages, current }: ChatTree): ChatMessage[] {
  const byId = new Map(messages.map((message) => [message.id, message]));
  const branch = new Set<ChatMessage>();
  let message = byId.get(current) ?? newestLeaf(messages);
  while (message !== undefined && !branch.has(message)) {
    branch.add(message);
    message = byId.get(message.parent);
  }
  return [...branch].reverse();
}

/** By the id of each copied message, the id of the chat that had it first. A branch of a branch has the marks of both. */
export function sourcesOf({ id: own, messages }: ChatTree): Map<unknown, string> {
  const byId = new Map(messages.map((message) => [message.id, message]));
  const sources = new Map<unknown, string>();
  for (const { id, branchedFrom } of messages)
    if (isText(branchedFrom) && branchedFrom !== own) sources.set(id, branchedFrom);
  for (const [id, source] of sources) {
    const parent = byId.get(id)?.parent;
    if (byId.has(parent) && !sources.has(parent)) sources.set(parent, source);
  }
  return sources;
}

/** The ids of the answers that are older than their chat, and of the messages before them. Another chat had them first. */
export function inheritedIn({ createdMs = 0, messages }: ChatTree): Set<unknown> {
  const parents = new Map(messages.map(({ id, parent }) => [id, parent]));
  const older = messages.filter(({ speaker, whenMs = Infinity }) => speaker === 'Assistant' && whenMs < createdMs);
  const inherited = new Set(older.map(({ id }) => id));
  for (const id of inherited) if (parents.has(id)) inherited.add(parents.get(id));
  return inherited;
}

/** A message without a time has that of its parent. Of two with one time, the later one in the export wins. */
function newestLeaf(messages: readonly ChatMessage[]): ChatMessage | undefined {
  const parents = new Set(messages.map(({ parent }) => parent));
  const times = new Map<unknown, number>();
  let newest: ChatMessage | undefined;
  for (const message of messages) {
    const ms = message.whenMs ?? times.get(message.parent) ?? 0;
    times.set(message.id, ms);
    if (!parents.has(message.id) && ms >= (times.get(newest?.id) ?? 0)) newest = message;
  }
  return newest ?? messages.at(-1);
}

export function msOf(value: unknown): number | undefined {
  const time = readTime(value);
  return time.kind === 'time' ? Date.parse(localOf(time)) : undefined;
}

/** The texts and numbers of a widget, without what only steers it. */
export function wordsIn(value: unknown): string[] {
  if (isText(value) || typeof value === 'number') return [String(value)];
  if (Array.isArray(value)) return value.flatMap(wordsIn);
  return Object.entries(fieldsOf(value)).flatMap(([key, child]) => (steeringKey.test(key) ? [] : wordsIn(child)));
}

/** Undefined for text that is not JSON. */
export function valueIn(json: string): unknown {
  const parsed = parseJson(json);
  return parsed instanceof SyntaxError ? undefined : parsed.value;
}

/** Of an object, or of its JSON. */
export function fieldsIn(value: unknown): Fields {
  return fieldsOf(typeof value === 'string' ? valueIn(value) : value);
}

export function fieldsOf(value: unknown): Fields {
  return isObject(value) ? value : {};
}

export function objectsIn(list: unknown): Fields[] {
  return Array.isArray(list) ? list.filter(isObject) : [];
}

/** A conversation in an export of ChatGPT or Claude. Each edited request and each repeated answer begins a branch. */
import { plainName } from './columns.js';
import { localOf, readTime } from './times.js';

export interface ChatMessage {
  readonly id: unknown;
  readonly parent: unknown;
  /** Undefined for a hidden message, and for one of the system or of a tool. */
  readonly speaker: 'User' | 'Assistant' | 'unknown' | undefined;
  /** Empty for a message that has only an image, for example. */
  readonly text: string;
  readonly whenMs: number | undefined;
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
  return [...branch].reverse().filter(({ speaker }) => speaker !== undefined);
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

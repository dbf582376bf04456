/** The conversations in an export of ChatGPT or Claude, as exchanges. Holds one conversation in memory. */
import { digest } from '@engram/common/digest';
import { shorten } from '@engram/kernel/internal/core';
import { originKeys } from '@engram/agents/origins';
import { maskSecrets } from '@engram/agents/secrets';
import { placeMetadata } from '@engram/agents/projects/place-marks';
import { ChatDocuments } from './chat-documents.js';
import { toolCall, unknownContent } from './chat-remarks.js';
import { conversationsIn, type Damage } from './chat-stream.js';
import { inheritedIn, lastSeenBranch, sourcesOf, type ChatMessage, type ChatTree } from './chat-tree.js';
import { chatGptTreeOf } from './chatgpt-export.js';
import { claudeTreeOf } from './claude-export.js';
import { failure, isObject, isText, remark, type Entry, type Exchange, type Fields } from './entries.js';
import { ExchangeParts, titleLineOf, type TranscriptOptions } from './exchange-parts.js';
import { exchangeIdOf } from './ids.js';
import { documentBytesMax, type Text } from './text.js';

export interface ChatExportOptions extends TranscriptOptions {
  /** See `marksOfPlace`. */
  readonly marks: readonly string[];
}

const titleCharactersMax = 200;
const leftOut =
  'each chat was read as it was last shown, without other branches, custom instructions, thinking, remarks on the way, tool calls, citations, images, audio and files';
const looseEdit = 'an edit did not fit its canvas or artifact, so its new text was stored by itself';
const cutOff = 'is cut off or damaged, so the file was read only up to here; download and unpack the export again';

export async function* readChatExport(text: Text, options: ChatExportOptions): AsyncGenerator<Entry> {
  const prefix = options.shown === undefined ? '' : `${options.shown}, `;
  let count = 0;
  for await (const found of conversationsIn(text.bytes(), documentBytesMax)) {
    count += 1;
    const place = `${prefix}conversation ${count}`;
    if (found.kind === 'damage') yield failure(place, reasonOf(found));
    else yield* readObject(place, found.value, options);
  }
  if (count === 0 && !text.head.includes('[')) yield failure(`${prefix}conversation 1`, cutOff);
  yield remark(leftOut);
}

function reasonOf({ cause, start, end }: Damage): string {
  if (cause === 'cut-off') return cutOff;
  if (cause === 'too-long') return `is longer than ${documentBytesMax / 1_048_576} MiB`;
  return `is damaged, so bytes ${start + 1} to ${end} were left out, with any chats in them; download and unpack the export again`;
}

/** The object is a conversation, or has the list of all. */
function* readObject(place: string, object: Fields, options: ChatExportOptions): Generator<Entry> {
  const { conversations, ...others } = object;
  if (!Array.isArray(conversations)) return yield* readConversation(place, object, options);
  for (const key of Object.keys(others)) yield unknownContent(key, place);
  for (const [index, conversation] of conversations.entries())
    yield* readConversation(place.replace(/\d+$/, String(index + 1)), conversation, options);
}

function* readConversation(place: string, conversation: unknown, options: ChatExportOptions): Generator<Entry> {
  const tree = isObject(conversation) ? treeOf(conversation) : undefined;
  if (tree === undefined) return yield failure(place, 'is no conversation of ChatGPT or Claude');
  const branch = lastSeenBranch(tree);
  for (const message of branch) yield* remarksOn(message, place);
  const turns = turnsOf(branch.filter(({ speaker }) => speaker !== 'unknown'));
  const documents = new ChatDocuments();
  const exchanges = [...exchangesOf(place, tree, turns, documents, options)];
  if (exchanges.length === 0) yield remark('a chat without text was left out', place);
  if (documents.hasLooseEdit) yield remark(looseEdit, place);
  yield* exchanges;
}

function* remarksOn({ speaker, shown }: ChatMessage, place: string): Generator<Entry> {
  for (const each of shown) {
    if (speaker === 'unknown' && each !== '')
      return yield remark('a message whose role is not known was left out', place);
    if (typeof each === 'string') continue;
    if (each.kind === 'unknown') yield unknownContent(each.name, place);
    else if (each.kind === 'tool') yield toolCall(each.name, place);
  }
}

function treeOf(conversation: Fields): ChatTree | undefined {
  if ('chat_messages' in conversation) return claudeTreeOf(conversation);
  const isOfChatGpt = ['mapping', 'conversation_id', 'create_time'].some((key) => key in conversation);
  return isOfChatGpt ? chatGptTreeOf(conversation) : undefined;
}

function* exchangesOf(
  place: string,
  tree: ChatTree,
  turns: readonly ChatMessage[][],
  documents: ChatDocuments,
  options: ChatExportOptions,
): Generator<Exchange> {
  const identity = [tree.product, tree.id ?? [tree.createdMs, turns[0] && fingerprintOf(firstOf(turns[0]))]];
  const sources = sourcesOf(tree);
  const inherited = inheritedIn(tree);
  const ownRequests = tree.messages.filter(
    ({ id, speaker }) => speaker === 'User' && !sources.has(id) && !inherited.has(id),
  );
  // Another answer to a request may be a shorter one, so the time tells which of two exports is the later one.
  const steps = tree.messages.reduce((latest, { whenMs = 0 }) => Math.max(latest, whenMs), tree.updatedMs ?? 0);
  const details = {
    ...placeMetadata(options.marks, [], {}),
    ...(isText(tree.title) && { title: titleOf(tree.title, options) }),
    [originKeys.steps]: steps,
  };
  const exchangeParts = new ExchangeParts(options);
  let isFirst = true;
  for (const [index, turn] of turns.entries()) {
    const first = firstOf(turn);
    const source = sources.get(first.id);
    const { parts, secrets } = exchangeParts.of(sayingsOf(turn, documents), first.whenMs ?? tree.createdMs, details);
    // Claude exports a deleted chat without its texts, which must not replace the stored ones.
    if (parts.length === 0) continue;
    yield {
      kind: 'exchange',
      place,
      isFirst,
      id: exchangeIdOf(identity, index, first.id),
      parts: isFirst ? parts.with(0, withTitle(parts[0]!)) : parts,
      steps,
      secrets,
      exportedBy: tree.product,
      ...(source !== undefined && {
        copyOf: { id: exchangeIdOf([tree.product, source], index, first.id), answer: turn.at(-1)!.id },
      }),
      ...(source === undefined &&
        inherited.has(first.id) && { unmarkedCopy: { request: keyOf(first), answer: turn.at(-1)!.id } }),
      ...(isFirst && { ownRequests: ownRequests.map(keyOf) }),
      project: undefined,
      facts: [],
      mentions: [],
      isWithdrawn: false,
      earlierIds: [],
      keptEarlierIds: [],
    };
    isFirst = false;
  }
}

/** Each request with the messages that answer it. Ids count the turns, so hidden messages at the start make none of their own. */
function turnsOf(branch: readonly ChatMessage[]): ChatMessage[][] {
  const turns: ChatMessage[][] = [];
  let hasSpoken = false;
  for (const message of branch) {
    if (turns.length === 0 || (message.speaker === 'User' && hasSpoken)) turns.push([]);
    turns.at(-1)!.push(message);
    hasSpoken ||= message.speaker !== undefined;
  }
  return turns;
}

function firstOf(turn: readonly ChatMessage[]): ChatMessage {
  return turn.find(({ speaker }) => speaker !== undefined) ?? turn[0]!;
}

/** The same for a message and its copies. */
function keyOf({ id, whenMs }: ChatMessage): string {
  return digest([id, whenMs], 24);
}

/** Part of the ids in a chat that has no id itself, with the keys in this order. */
function fingerprintOf({ id, parent, speaker, shown, whenMs }: ChatMessage): Fields {
  return { id, parent, speaker, text: shown.filter(isText).join('\n\n'), whenMs };
}

function sayingsOf(
  turn: readonly ChatMessage[],
  documents: ChatDocuments,
): { speaker: 'User' | 'Assistant'; text: string }[] {
  return (['User', 'Assistant'] as const).flatMap((speaker) => {
    const messages = turn.filter((message) => (message.speaker ?? 'Assistant') === speaker);
    const text = documents.textOf(messages.map(({ shown }) => shown));
    return text === '' ? [] : { speaker, text };
  });
}

function titleOf(title: string, { keepsSecrets }: TranscriptOptions): string {
  const text = title.trim().toWellFormed();
  return shorten(keepsSecrets ? text : maskSecrets(text).text, titleCharactersMax);
}

function withTitle(part: Fields): Fields {
  return { ...part, content: String(part['content']) + titleLineOf(part) };
}

/** The conversations in an export of ChatGPT or Claude, as exchanges. Holds one conversation in memory. */
import { shorten } from '@engram/kernel/internal/core';
import { originKeys } from '@engram/agents/origins';
import { maskSecrets } from '@engram/agents/secrets';
import { placeMetadata } from '@engram/agents/projects/place-marks';
import { lastSeenBranch, type ChatMessage, type ChatTree } from './chat-tree.js';
import { chatGptTreeOf } from './chatgpt-export.js';
import { claudeTreeOf } from './claude-export.js';
import { failure, isObject, isText, remark, type Entry, type Exchange, type Fields } from './entries.js';
import { ExchangeParts, titleLineOf, type TranscriptOptions } from './exchange-parts.js';
import { exchangeIdOf } from './ids.js';
import { outermostObjects } from './json-objects.js';
import { parseJson } from './json-values.js';
import { encodingEntriesAt } from './line-faults.js';
import { documentBytesMax, type Text } from './text.js';

export interface ChatExportOptions extends TranscriptOptions {
  /** See `marksOfPlace`. */
  readonly marks: readonly string[];
}

const titleCharactersMax = 200;
const leftOut =
  'each chat was read as it was last shown, without other branches, thinking, tool calls, images and files';
const cutOff = 'is cut off or damaged, so the file was read only up to here; download and unpack the export again';

export async function* readChatExport(text: Text, options: ChatExportOptions): AsyncGenerator<Entry> {
  const prefix = options.shown === undefined ? '' : `${options.shown}, `;
  let count = 0;
  for await (const found of outermostObjects(text.bytes(), documentBytesMax)) {
    count += 1;
    const place = `${prefix}conversation ${count}`;
    if (found.kind === 'cut-off') return yield failure(place, cutOff);
    const decoded = text.decode(found.kind === 'object' ? found.bytes : undefined);
    yield* encodingEntriesAt(place, decoded);
    if (decoded.fault === undefined) yield* readObject(place, decoded.text, options);
  }
  if (count === 0 && !text.head.includes('[')) yield failure(`${prefix}conversation 1`, cutOff);
  yield remark(leftOut);
}

/** The object is a conversation, or has the list of all. */
function* readObject(place: string, json: string, options: ChatExportOptions): Generator<Entry> {
  const parsed = parseJson(json);
  if (parsed instanceof SyntaxError) return yield failure(place, `is not JSON: ${parsed.message}`);
  const object = parsed.value as Fields;
  const { conversations } = object;
  if (!Array.isArray(conversations)) return yield* readConversation(place, object, options);
  for (const [index, conversation] of conversations.filter(isObject).entries())
    yield* readConversation(place.replace(/\d+$/, String(index + 1)), conversation, options);
}

function* readConversation(place: string, conversation: Fields, options: ChatExportOptions): Generator<Entry> {
  const tree = treeOf(conversation);
  if (tree === undefined) return yield failure(place, 'is no conversation of ChatGPT or Claude');
  const branch = lastSeenBranch(tree);
  if (branch.some(({ speaker, text }) => speaker === 'unknown' && isText(text)))
    yield remark('a message whose role is not known was left out', place);
  const turns = turnsOf(branch.filter(({ speaker }) => speaker !== 'unknown'));
  const exchanges = [...exchangesOf(place, tree, turns, options)];
  if (exchanges.length === 0) yield remark('a chat without text was left out', place);
  yield* exchanges;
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
  options: ChatExportOptions,
): Generator<Exchange> {
  const identity = [tree.product, tree.id ?? [tree.createdMs, turns[0]?.[0]]];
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
    const first = turn[0]!;
    const { parts, secrets } = exchangeParts.of(sayingsOf(turn), first.whenMs ?? tree.createdMs, details);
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

/** Each request with the messages that answer it. */
function turnsOf(branch: readonly ChatMessage[]): ChatMessage[][] {
  const turns: ChatMessage[][] = [];
  for (const message of branch) {
    if (message.speaker === 'User' || turns.length === 0) turns.push([]);
    turns.at(-1)!.push(message);
  }
  return turns;
}

function sayingsOf(turn: readonly ChatMessage[]): { speaker: 'User' | 'Assistant'; text: string }[] {
  return (['User', 'Assistant'] as const).flatMap((speaker) => {
    const texts = turn.filter((message) => message.speaker === speaker).map(({ text }) => text.trim());
    const text = texts.filter(isText).join('\n\n');
    // An answer that was stopped may end in half a character, which a node refuses.
    return text === '' ? [] : { speaker, text: text.toWellFormed() };
  });
}

function titleOf(title: string, { keepsSecrets }: TranscriptOptions): string {
  return shorten(keepsSecrets ? title.trim() : maskSecrets(title.trim()).text, titleCharactersMax);
}

function withTitle(part: Fields): Fields {
  return { ...part, content: String(part['content']) + titleLineOf(part) };
}

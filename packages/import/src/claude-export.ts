/** A conversation as Claude exports it. Anthropic publishes no specification, so any field may be missing. */
import { posix } from 'node:path';
import {
  fieldsIn,
  msOf,
  objectsIn,
  speakerOf,
  wordsIn,
  type ChatMessage,
  type ChatTree,
  type Shown,
} from './chat-tree.js';
import { isText, type Fields } from './entries.js';

/** The parent of each first request. */
const root = '00000000-0000-4000-8000-000000000000';

const hiddenTypes: readonly unknown[] = ['thinking', 'redacted_thinking', 'tool_result', 'token_budget', 'image'];
const spokenTypes: readonly unknown[] = ['text', 'voice_note'];
/** The tools whose input is shown as a card: a draft, a question with choices, a recipe, and the like. */
const cardTool = /^(message_compose|ask_user_input|\w+_display)_v\d+$/;

/** What stands for a call of a tool in the field `text`, and the thinking of older models. */
const notShown =
  /```\nThis block is not supported on your current device yet\.\n```|<antThinking>[^<]*<\/antThinking>/g;

export function claudeTreeOf(conversation: Fields): ChatTree {
  const records = objectsIn(conversation['chat_messages']);
  const ids = records.map(({ uuid }, index) => uuid ?? index);
  const known = new Set<unknown>(ids);
  const messages = records.map((record, index): ChatMessage => {
    const speaker = isOfTool(record) ? undefined : speakerOf(record['sender']);
    const named = record['parent_message_uuid'];
    const isFirst = speaker === 'User' && named === root;
    return {
      id: ids[index],
      // Older exports name no parents, and list one branch in its order.
      parent: isFirst || known.has(named) ? named : ids[index - 1],
      speaker,
      shown: speaker === 'User' ? requestOf(record) : answerOf(record),
      whenMs: msOf(record['created_at']),
    };
  });
  return {
    product: 'Claude',
    id: conversation['uuid'],
    title: conversation['name'],
    createdMs: msOf(conversation['created_at']),
    updatedMs: msOf(conversation['updated_at']),
    messages,
    current: conversation['current_leaf_message_uuid'],
  };
}

/** The result of a tool may have the user as its sender. */
function isOfTool({ content }: Fields): boolean {
  const blocks = objectsIn(content);
  return blocks.length > 0 && blocks.every(({ type }) => type === 'tool_result');
}

/** Claude makes an attachment of a long text that the user pastes. */
function requestOf(record: Fields): Shown[] {
  const attached = objectsIn(record['attachments']).flatMap(({ file_name: name, extracted_content: text }) => {
    if (!isText(text)) return [];
    return isText(name) ? `${name}:\n${text}` : text;
  });
  return [...shownIn(record), ...attached];
}

function answerOf(record: Fields): Shown[] {
  return shownIn(record).map((shown) => (typeof shown === 'string' ? shown.replace(notShown, '') : shown));
}

/** The field `text` repeats all blocks, including the thinking, so it counts only without them. */
function shownIn({ content, text }: Fields): Shown[] {
  const blocks = objectsIn(content);
  return blocks.length === 0 ? [text ?? content].filter(isText) : blocks.flatMap(shownByBlock);
}

function shownByBlock({ type = 'text', text, transcript, name, input }: Fields): Shown[] {
  if (hiddenTypes.includes(type)) return [];
  if (type === 'tool_use') return shownByTool(name, fieldsIn(input));
  const texts = [text ?? transcript].filter(isText);
  return spokenTypes.includes(type) ? texts : [...texts, { kind: 'unknown', name: type }];
}

/** An artifact has an id, and a newer one is a file with a path. */
function shownByTool(name: unknown, input: Fields): Shown[] {
  if (isText(name) && cardTool.test(name)) return [wordsIn(input).join('\n')];
  if (name !== 'artifacts' && name !== 'create_file' && name !== 'str_replace') return [{ kind: 'tool', name }];
  const { id, path, title, content, file_text: fileText, old_str: oldText, new_str: newText = '' } = input;
  const key = id ?? path;
  const text = content ?? fileText;
  if (isText(text)) return [{ kind: 'document', key, title: isText(path) ? posix.basename(path) : title, text }];
  if (typeof oldText !== 'string' || typeof newText !== 'string') return [{ kind: 'tool', name }];
  const applyTo = (before: string): string | undefined =>
    before.includes(oldText) ? before.replace(oldText, () => newText) : undefined;
  return [{ kind: 'edits', key, edits: [{ newText, applyTo }] }];
}

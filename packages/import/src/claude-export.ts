/** A conversation as Claude exports it. Anthropic publishes no specification, so any field may be missing. */
import { msOf, speakerOf, type ChatMessage, type ChatTree } from './chat-tree.js';
import { isObject, isText, type Fields } from './entries.js';

/** The parent of each first request. */
const root = '00000000-0000-4000-8000-000000000000';

const hiddenTypes: readonly unknown[] = ['thinking', 'tool_use', 'tool_result'];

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
      text: speaker === 'User' ? requestOf(record) : textOf(record).replace(notShown, ''),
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
function requestOf(record: Fields): string {
  const attached = objectsIn(record['attachments']).flatMap(({ file_name: name, extracted_content: text }) => {
    if (!isText(text)) return [];
    return isText(name) ? `${name}:\n${text}` : text;
  });
  return [textOf(record), ...attached].filter(isText).join('\n\n');
}

/** The field `text` repeats all blocks, including the thinking, so it counts only without them. */
function textOf({ content, text }: Fields): string {
  const blocks = objectsIn(content);
  const spoken = blocks.filter(({ type }) => !hiddenTypes.includes(type));
  const texts = blocks.length === 0 ? [text] : spoken.map((block) => block['text'] ?? block['transcript']);
  return texts.filter(isText).join('\n\n');
}

function objectsIn(list: unknown): Fields[] {
  return Array.isArray(list) ? list.filter(isObject) : [];
}

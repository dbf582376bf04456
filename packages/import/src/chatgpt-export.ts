/** A conversation as ChatGPT exports it. OpenAI publishes no specification, so any field may be missing. */
import { msOf, speakerOf, type ChatMessage, type ChatTree } from './chat-tree.js';
import { isObject, isText, type Fields } from './entries.js';
import { parseJson } from './json-values.js';

/** The user's profile, the model's notes, and its thinking. */
const hiddenTypes: readonly unknown[] = [
  'user_editable_context',
  'model_editable_context',
  'thoughts',
  'reasoning_recap',
];
const hiddenChannels: readonly unknown[] = ['analysis', 'commentary'];

/** A widget, such as a citation. U+E202 divides its kind and its values. */
const marker = /\uE200([^\uE200\uE201]*)\uE201/g;
/** Older citations, and the characters around a cited passage. */
const citationMarks = /【\d+(?::\d+)?†[^【】]*】|[\uE200-\uE206]/g;

export function chatGptTreeOf(conversation: Fields): ChatTree {
  const nodes = Object.entries(fieldsOf(conversation['mapping']));
  return {
    product: 'ChatGPT',
    id: conversation['conversation_id'] ?? conversation['id'],
    title: conversation['title'],
    createdMs: msOf(conversation['create_time']),
    updatedMs: msOf(conversation['update_time']),
    messages: nodes.map(([id, node]) => messageOf(id, fieldsOf(node))),
    current: conversation['current_node'],
  };
}

function messageOf(id: string, node: Fields): ChatMessage {
  const message = fieldsOf(node['message']);
  const speaker = isHidden(message) ? undefined : speakerOf(fieldsOf(message['author'])['role']);
  const text = speaker === undefined ? '' : textOf(fieldsOf(message['content']));
  return {
    id,
    parent: node['parent'],
    speaker,
    text: speaker === 'Assistant' ? withoutMarkers(text) : text,
    whenMs: msOf(message['create_time']),
  };
}

function isHidden({ recipient, channel, content, metadata }: Fields): boolean {
  const callsTool = isText(recipient) && recipient !== 'all';
  return (
    callsTool ||
    hiddenChannels.includes(channel) ||
    hiddenTypes.includes(fieldsOf(content)['content_type']) ||
    fieldsOf(metadata)['is_visually_hidden_from_conversation'] === true
  );
}

/** A part that is an object has a text only if it is speech. */
function textOf({ parts, text, result }: Fields): string {
  const texts: unknown[] = Array.isArray(parts) ? parts : [text ?? result];
  return texts
    .map((part) => (isObject(part) ? part['text'] : part))
    .filter(isText)
    .join('\n\n');
}

function withoutMarkers(text: string): string {
  return text.replace(marker, (_all, inner: string) => wordsOfMarker(inner)).replace(citationMarks, '');
}

/** A name or a link is part of its sentence. */
function wordsOfMarker(inner: string): string {
  const [kind = '', first = '', second] = inner.split('\uE202');
  if (kind === 'url') return second?.startsWith('http') === true ? `${first} (${second})` : first;
  if (!kind.endsWith('entity')) return '';
  const parsed = parseJson(first);
  const name: unknown = !(parsed instanceof SyntaxError) && Array.isArray(parsed.value) && parsed.value[1];
  return isText(name) ? name : '';
}

function fieldsOf(value: unknown): Fields {
  return isObject(value) ? value : {};
}

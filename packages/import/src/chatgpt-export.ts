/** A conversation as ChatGPT exports it. OpenAI publishes no specification, so any field may be missing. */
import { fieldsIn, fieldsOf, msOf, speakerOf, type ChatMessage, type ChatTree, type Shown } from './chat-tree.js';
import { Canvases } from './chatgpt-canvas.js';
import { shownInAnswer } from './chatgpt-markers.js';
import { isObject, isText, type Fields } from './entries.js';

/** The user's profile, the model's notes, and its thinking. */
const hiddenTypes: readonly unknown[] = [
  'user_editable_context',
  'model_editable_context',
  'thoughts',
  'reasoning_recap',
];
const hiddenChannels: readonly unknown[] = ['analysis', 'commentary'];
/** Those that have only text, and images, audio and video. */
const knownType = /^(text|multimodal_text|code|execution_output|audio_transcription|\w+_asset_pointer)$/;

export function chatGptTreeOf(conversation: Fields): ChatTree {
  const nodes = Object.entries(fieldsOf(conversation['mapping'])).map(([id, node]) => [id, fieldsOf(node)] as const);
  // The reply to a call says which canvas it has written.
  const canvasIds = new Map<unknown, unknown>();
  for (const [, { parent, message }] of nodes) {
    const { author, metadata } = fieldsOf(message);
    if (fieldsOf(author)['role'] === 'tool')
      canvasIds.set(parent, fieldsOf(fieldsOf(metadata)['canvas'])['textdoc_id']);
  }
  const canvases = new Canvases();
  return {
    product: 'ChatGPT',
    id: conversation['conversation_id'] ?? conversation['id'],
    title: conversation['title'],
    createdMs: msOf(conversation['create_time']),
    updatedMs: msOf(conversation['update_time']),
    messages: nodes.map(([id, node]) => messageOf(id, node, canvases, canvasIds.get(id))),
    current: conversation['current_node'],
  };
}

function messageOf(id: string, node: Fields, canvases: Canvases, canvasId: unknown): ChatMessage {
  const message = fieldsOf(node['message']);
  const { recipient } = message;
  const content = fieldsOf(message['content']);
  const metadata = fieldsOf(message['metadata']);
  const callsTool = isText(recipient) && recipient !== 'all';
  const speaker = callsTool || isHidden(message) ? undefined : speakerOf(fieldsOf(message['author'])['role']);
  const shown: Shown[] = [];
  if (speaker !== undefined) shown.push(...shownIn(content, speaker === 'Assistant'));
  else if (callsTool && recipient.startsWith('canmore.'))
    shown.push(...canvases.shownBy(recipient, textOf(content), canvasId, id));
  else if (callsTool) shown.push({ kind: 'tool', name: recipient });
  return {
    id,
    parent: node['parent'],
    speaker,
    shown: [...shown, ...shownByApp(fieldsOf(metadata['chatgpt_sdk'])['widget_state'])],
    whenMs: msOf(message['create_time']),
    branchedFrom: metadata['branching_from_conversation_id'],
  };
}

function isHidden({ channel, content, metadata }: Fields): boolean {
  return (
    hiddenChannels.includes(channel) ||
    hiddenTypes.includes(fieldsOf(content)['content_type']) ||
    fieldsOf(metadata)['is_visually_hidden_from_conversation'] === true
  );
}

function shownIn(content: Fields, isAnswer: boolean): Shown[] {
  const parts = [content['parts']].flat().filter(isObject);
  const types = [content['content_type'] ?? 'text', ...parts.map((part) => part['content_type'] ?? 'unnamed')];
  const unknown = types.filter((type) => !isText(type) || !knownType.test(type));
  const text = textOf(content);
  return [...(isAnswer ? shownInAnswer(text) : [text]), ...unknown.map((name) => ({ kind: 'unknown', name }) as const)];
}

/** A part that is an object has a text only if it is speech. */
function textOf({ parts, text, result }: Fields): string {
  const texts: unknown[] = Array.isArray(parts) ? parts : [text ?? result ?? parts];
  return texts
    .map((part) => (isObject(part) ? part['text'] : part))
    .filter(isText)
    .join('\n\n');
}

/** Deep Research is an app, whose widget shows the report. */
function shownByApp(state: unknown): Shown[] {
  if (state === undefined || state === null) return [];
  const report = fieldsIn(state)['report_message'];
  if (!isObject(report)) return [{ kind: 'unknown', name: 'widget of an app' }];
  return shownIn(fieldsOf(report['content']), true).map((shown) =>
    typeof shown === 'string'
      ? { kind: 'document', key: report['id'], title: undefined, text: shown, isFinal: true }
      : shown,
  );
}

/** Nested values as a person reads them, without the syntax of JSON. */
import { isObject, isText, type Fields } from './entries.js';

/** Such as `by: bo, says: Yes`, with a line for each object of a list. */
export function readableText(value: unknown): string {
  if (Array.isArray(value))
    return value
      .map(readableText)
      .filter(isText)
      .join(value.some(isObject) ? '\n' : ', ');
  if (!isObject(value)) return String(value ?? '');
  if (value['type'] === 'doc' && Array.isArray(value['content'])) return nodeText(value).trim();
  const pairs = Object.entries(value).map(([name, child]) => [name, readableText(child)] as const);
  return pairs.flatMap(([name, text]) => (text === '' ? [] : `${name}: ${text}`)).join(', ');
}

/** A sentence whose marked parts are objects, as in `["See ", {"text": "this"}]`. Undefined for any other value. */
export function joinedParts(value: unknown): string | undefined {
  if (!Array.isArray(value) || !value.some(isObject) || value.every(isObject)) return undefined;
  const texts = value.map((part) => (isObject(part) ? part['text'] : part));
  return texts.every((text) => typeof text === 'string') ? texts.join('') : undefined;
}

/** The attributes that a reader sees: of a mention, a link, a picture, a folded section or a date. */
const shownAttributes = ['text', 'url', 'href', 'alt', 'title', 'label', 'timestamp'];

/** Of a document of Jira and other editors. A node with `content` is a block. */
function nodeText(node: unknown): string {
  if (!isObject(node)) return readableText(node);
  if (node['type'] === 'hardBreak') return '\n';
  const { text = '', content, marks } = node;
  const links = Array.isArray(marks) ? marks.filter(isObject).map(attributesText).filter(isText) : [];
  const own = attributesText(node) + readableText(text) + links.map((link) => ` (${link})`).join('');
  if (!Array.isArray(content)) return own;
  const lines = [own, content.map(nodeText).join('').trimEnd()];
  return `${lines.filter(isText).join('\n')}\n`;
}

function attributesText({ attrs }: Fields): string {
  const shown = isObject(attrs) ? shownAttributes.map((name) => attrs[name]) : [];
  return shown.filter(isText).join(' ');
}

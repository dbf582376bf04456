/** Tells an export of ChatGPT or Claude from the start of its text, which may end inside the first conversation. */
import { basename, extname } from 'node:path';
import { JSONParser } from '@streamparser/json';
import { isObject, type Fields } from './entries.js';
import type { Text } from './text.js';

/** Such as `conversations-003.json`, or `conversations (1).json` of a second download. */
export const chatExportName = /^conversations([-_ ]\(?\d+\)?)?\.json$/;

/** A string that may be a key or be cut off, or a brace. */
const token = /"([^"\\]*(?:\\.[^"\\]*)*)"?\s*(:)?|[{}]/g;
/** The keys that decide are no deeper. */
const depthMax = 5;

const opening = /^\s*(```\w*\n\s*|\/\/.*\n\s*)?(?=[[{])/;
/** What every message has, of ChatGPT and of Claude. */
const messageMarks = [
  [/"author"\s*:\s*\{[^{}]*"role"\s*:/, /"content_type"\s*:/],
  [/"sender"\s*:\s*"(human|assistant)"/, /"uuid"\s*:/],
];

/** Damage moves keys to other levels, so there the messages decide, unless the first record is a memory. */
export function isChatExport({ name, head }: Pick<Text, 'name' | 'head'>): boolean {
  const isNamed = chatExportName.test(basename(name));
  const hasMessages = messageMarks.some((marks) => marks.every((mark) => mark.test(head)));
  if (!isNamed && !hasMessages && !/"(mapping|chat_messages)"\s*:/.test(head)) return false;
  const start = opening.exec(head)?.[0].length;
  if (start !== undefined && hasKeysOfExport(head)) return true;
  if (start === undefined && extname(name) !== '.json') return false;
  const { first, isDamaged } = parseStart(head.slice(start));
  if (!isDamaged) return false;
  return first === undefined ? hasMessages || isNamed : hasMessages && !('content' in first);
}

/** `first` is the first record, if that is intact. */
function parseStart(head: string): { first: Fields | undefined; isDamaged: boolean } {
  const parser = new JSONParser({ paths: [head.startsWith('[') ? '$.*' : '$'], separator: '' });
  let first: Fields | undefined;
  parser.onValue = ({ value }) => void (first ??= isObject(value) ? value : undefined);
  try {
    parser.write(head);
    return { first, isDamaged: false };
  } catch {
    return { first, isDamaged: true };
  }
}

/** The keys must be those of the conversations: a memory may have the same ones in its metadata. */
function hasKeysOfExport(head: string): boolean {
  const paths = pathsIn(head);
  if (paths.has('content')) return false;
  return (
    paths.has('mapping/*/message/author') ||
    (paths.has('mapping') && paths.has('current_node')) ||
    paths.has('chat_messages/sender=human') ||
    (paths.has('chat_messages/sender=assistant') && paths.has('chat_messages/uuid')) ||
    (paths.has('chat_messages') && paths.has('uuid') && paths.has('account/uuid'))
  );
}

/** Without the indexes of arrays. */
function pathsIn(head: string): Set<string> {
  const paths = new Set<string>();
  const keys: string[] = [];
  for (const [whole, text = '', colon] of head.matchAll(token)) {
    if (whole === '{') keys.push('');
    else if (whole === '}') keys.pop();
    else if (keys.length === 0 || keys.length > depthMax) continue;
    else if (colon !== undefined) {
      keys[keys.length - 1] = keys.at(-2) === 'mapping' ? '*' : text.slice(0, 32);
      paths.add(pathOf(keys));
    } else if (keys.at(-1) === 'sender') paths.add(`${pathOf(keys)}=${text}`);
  }
  return paths;
}

function pathOf(keys: readonly string[]): string {
  return keys.join('/').replace(/^conversations\//, '');
}

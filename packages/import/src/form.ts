/** Judges the form of a text from its content, and from its name where the content leaves it open. */
import { extname } from 'node:path';
import type { ImportForm } from './options.js';
import { isTranscript } from './chat-events.js';
import { isChatExport } from './chat-export-form.js';
import { csvHeaderOf, isTabbed } from './csv-rows.js';
import { jsonFormOf } from './read-json.js';
import type { Text } from './text.js';
import { Unreadable } from './unreadable.js';

export const notesExtensions = ['.md', '.markdown', '.mdc', '.mdx'];

/** @throws Unreadable if the text has none of the forms */
export function formOf({ name, head }: Text): ImportForm {
  const extension = extname(name).toLowerCase();
  const lines = head.split('\n').filter((line) => line.trim() !== '');
  const isNamedNotes = notesExtensions.includes(extension);
  if (lines.length === 0) return isNamedNotes ? 'markdown' : 'engram';
  if (!isNamedNotes && (isChatExport({ name, head }) || isTranscript(head))) return 'transcript';
  const isNamedJson = /^\.(nd)?jsonl?$/.test(extension);
  const startsAsJson = /^\s*(\{\s*["'}]|\[\s*[{["'\]])/.test(head) && !/^\s*\[\[\w/.test(head);
  // Notes and tables may quote JSON. JSON Lines may start with a damaged line or a comment.
  const records = lines.filter((line) => /^\s*\{\s*".*\},?\s*$/s.test(line)).length;
  const isMostlyJson = 2 * records >= lines.length && !isNamedNotes && !/^(```|~~~)/m.test(head);
  if (startsAsJson || isMostlyJson || (isNamedJson && records > 0)) {
    const form = jsonFormOf(head);
    if (form !== undefined || !isNamedNotes) return form ?? 'engram';
  }
  if (isNamedNotes) return 'markdown';
  if (/^\.[ctp]sv$/.test(extension)) return 'csv';
  if (/^\s*<(\?xml|!doctype|html)/i.test(head)) throw new Unreadable(name, 'is HTML or XML');
  const header = csvHeaderOf(head);
  const marked = lines.filter((line) => /^(#{1,6}|\s*[-*+•]|\s*\d+[.)])\s+\S|^={3,}$|^\|\s*:?-{3}/.test(line)).length;
  if (header !== undefined && header.names.length > 1 && 2 * marked < lines.length && !/^\|\s*:?-{3}/m.test(head))
    return 'csv';
  if (isNamedJson && head.includes('{')) return jsonFormOf(head) ?? 'engram';
  if (/^\.(ya?ml|toml)$/.test(extension)) throw new Unreadable(name, `is ${extension.slice(1).toUpperCase()}`);
  if (2 * marked < lines.length && isTabbed(head)) return 'csv';
  if (marked > 0) return 'markdown';
  if (header !== undefined) return 'csv';
  if (extension === '.txt') return 'markdown';
  throw new Unreadable(
    name,
    'is text, but neither JSON, CSV with a header, nor Markdown',
    'With --from markdown, each paragraph becomes a memory. A table needs a column named content.',
  );
}

/** The form of a text whose columns the user has named. */
export function formOfRows(text: Text): 'csv' | 'engram' {
  try {
    return ['csv', 'markdown'].includes(formOf(text)) ? 'csv' : 'engram';
  } catch (error) {
    if (error instanceof Unreadable) return 'csv';
    throw error;
  }
}

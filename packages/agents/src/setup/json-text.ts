/**
 * Edits the text of a JSON file, with or without comments. A new key comes first in its object, so that what follows keeps its commas
 * and comments. A new item comes last in its array, because Codex remembers approved hooks by their index.
 */
import {
  findNodeAtLocation,
  getNodeValue,
  parseTree,
  printParseErrorCode,
  visit,
  type Node,
  type ParseError,
} from 'jsonc-parser';
import { lineEndingOf, nested, type Path, type Syntax, type Table } from './syntax.js';

export const json: Syntax = {
  empty: '{}\n',
  lacksDocument(text) {
    const errors: ParseError[] = [];
    return parseTree(text, errors, { allowEmptyContent: true }) === undefined && errors.length === 0;
  },
  read: (text) => structuredClone(getNodeValue(treeOf(text)) as Table),
  set(text, path, value) {
    const existing = nodeAt(treeOf(text), path);
    return existing ? replace(text, existing, value) : insert(text, path, value);
  },
  append(text, path, item) {
    const array = nodeAt(treeOf(text), path);
    if (array === undefined) return insert(text, path, [item]);
    const last = array.children!.at(-1);
    return last ? addBehind(text, last, item) : addFirst(text, array, '', item);
  },
  remove: (text, path) => cut(text, nodeAt(treeOf(text), path)!),
};

function treeOf(text: string): Node {
  const errors: ParseError[] = [];
  const root = parseTree(text, errors, { allowTrailingComma: true });
  const [error] = errors;
  if (error !== undefined)
    throw new SyntaxError(`line ${lineAt(text, error.offset)}: ${printParseErrorCode(error.error)}`);
  if (root?.type !== 'object') throw new SyntaxError('it is not a JSON object');
  return root;
}

/** @throws SyntaxError for a key that is there twice: parsers differ in which of them counts */
function nodeAt(root: Node, path: Path): Node | undefined {
  let node: Node | undefined = root;
  for (const key of path) {
    const [, second] =
      node.type === 'object' ? node.children!.filter(({ children }) => children![0]!.value === key) : [];
    if (second) throw new SyntaxError(`the key ${JSON.stringify(key)} is there twice`);
    node = findNodeAtLocation(node, [key]);
    if (node === undefined) return undefined;
  }
  return node;
}

function insert(text: string, path: Path, value: unknown): string {
  const root = treeOf(text);
  let depth = path.length - 1;
  while (nodeAt(root, path.slice(0, depth)) === undefined) depth--;
  const around = nodeAt(root, path.slice(0, depth))!;
  return addFirst(text, around, `${JSON.stringify(path[depth])}: `, nested(path.slice(depth + 1), value));
}

function addFirst(text: string, around: Node, name: string, value: unknown): string {
  const begin = around.offset + 1;
  const isEmpty = around.children!.length === 0;
  // A comment behind the bracket belongs to the bracket.
  const lineEnd = restOfLine(text, begin);
  if (lineEnd === undefined && !isEmpty)
    return `${text.slice(0, begin)}${name}${JSON.stringify(value)},${text.slice(begin)}`;

  const indent = indentAt(text, around.offset);
  const at = begin + (lineEnd ?? 0);
  const line = lineEndingOf(text) + indent;
  const entry = `${line}${unitOf(text)}${name}${laidOut(text, value, indent + unitOf(text))}`;
  return `${text.slice(0, at)}${entry}${isEmpty ? (lineEnd === undefined ? line : '') : ','}${text.slice(at)}`;
}

function addBehind(text: string, last: Node, value: unknown): string {
  const end = last.offset + last.length;
  const lineEnd = restOfLine(text, end);
  if (lineEnd === undefined) return `${text.slice(0, end)},${JSON.stringify(value)}${text.slice(end)}`;
  const indent = indentAt(text, last.offset);
  const entry = lineEndingOf(text) + indent + laidOut(text, value, indent);
  return `${text.slice(0, end)},${text.slice(end, end + lineEnd)}${entry}${text.slice(end + lineEnd)}`;
}

/** The length of the rest of a line, if that has no more than a comment. */
function restOfLine(text: string, from: number): number | undefined {
  return /^[ \t]*(?:\/\/[^\r\n]*|\/\*(?:(?!\*\/)[^\r\n])*\*\/[ \t]*)?(?=\r?\n)/.exec(text.slice(from))?.[0].length;
}

function replace(text: string, { offset, length }: Node, value: unknown): string {
  const isLong = text.slice(offset, offset + length).includes('\n');
  const written = isLong ? laidOut(text, value, indentAt(text, offset)) : JSON.stringify(value);
  return text.slice(0, offset) + written + text.slice(offset + length);
}

/** Removes a value with its key and its comma, and the objects and arrays that nothing else is in. */
function cut(text: string, value: Node): string {
  let node = value.parent?.type === 'property' ? value.parent : value;
  let around = node.parent!;
  while (around.parent !== undefined && isAlone(text, node, around)) {
    node = around.parent.type === 'property' ? around.parent : around;
    around = node.parent!;
  }
  const [start, end] = [node.offset, node.offset + node.length];
  const commas = commasOf(text, around);
  const comma = commas.find((at) => at >= end) ?? commas.at(-1);
  const without = (from: number, to: number): string =>
    comma !== undefined && comma >= from && comma < to
      ? text.slice(from, comma) + text.slice(comma + 1, to)
      : text.slice(from, to);
  const [before, after] = [without(0, start), without(end, text.length)];
  // What else is on the line must not move up, where it could become part of a comment.
  return (/^[ \t]*\r?\n/.test(after) ? before.replace(/\r?\n[ \t]*$/, '') : before) + after;
}

/** The offsets of the commas of an object or array, without those of its children. */
function commasOf(text: string, { offset, length, children }: Node): number[] {
  const commas: number[] = [];
  visit(text.slice(offset, offset + length), { onSeparator: (_, at) => void commas.push(offset + at) });
  return commas.filter((at) => !children!.some((child) => at >= child.offset && at < child.offset + child.length));
}

function laidOut(text: string, value: unknown, indent: string): string {
  return JSON.stringify(value, null, unitOf(text)).replaceAll('\n', lineEndingOf(text) + indent);
}

function indentAt(text: string, offset: number): string {
  return /^[ \t]*/.exec(text.slice(text.lastIndexOf('\n', offset) + 1, offset))![0];
}

/** What a file indents its first line with. */
function unitOf(text: string): string {
  return /\n([ \t]+)\S/.exec(text)?.[1] ?? '  ';
}

function isAlone(text: string, node: Node, around: Node): boolean {
  const rest =
    text.slice(around.offset + 1, node.offset) +
    text.slice(node.offset + node.length, around.offset + around.length - 1);
  return /^[\s,]*$/.test(rest);
}

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}

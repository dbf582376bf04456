/** Edits the text of a TOML file. One parser finds the places, and another reads the values, so each checks the other. */
import { parse, stringify, TomlError } from 'smol-toml';
import { getStaticTOMLValue, parseTOML, type AST } from 'toml-eslint-parser';
import { isTable, lineEndingOf, nested, type Path, type Syntax, type Table } from './syntax.js';

/** A header, a key with its value, or an item of an inline array. A table can be spread over many of them. */
interface Definition {
  readonly path: Path;
  readonly node: AST.TOMLTable | AST.TOMLKeyValue | AST.TOMLContentNode;
}

type Inline = AST.TOMLInlineTable | AST.TOMLArray;

export const toml: Syntax = { empty: '', read, set, append, remove };

/** Removes the comments that have one of these texts and a line of their own. */
export function withoutComments(text: string, comments: readonly string[]): string {
  return treeOf(text)
    .comments.filter(({ value, range }) => comments.includes(value.trim()) && beginsLine(text, range[0]))
    .reduceRight((rest, { range }) => cutLine(rest, range), text);
}

function read(text: string): Table {
  try {
    return structuredClone(parse(text, { integersAsBigInt: 'asNeeded' }));
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause;
    // The rest of the message quotes the file, which may contain secrets.
    throw new SyntaxError(`line ${cause.line}: ${cause.message.split('\n')[0]}`, { cause });
  }
}

function set(text: string, path: Path, value: unknown): string {
  const all = definitionsOf(text);
  const existing = all.find((one) => one.path.length === path.length && startsWith(path, one.path));
  if (existing?.node.type === 'TOMLKeyValue') return splice(text, existing.node.value.range, inline(value));
  const around = inlineAround(all, path);
  if (around) return addInline(text, around.node, pair(path.slice(around.path.length), value));
  // A new key goes below one of the same table, in the same dotted form.
  const parent = path.slice(0, -1);
  const sibling = all.findLast(
    ({ node, path: own }) => node.type === 'TOMLKeyValue' && own.length === path.length && startsWith(own, parent),
  )?.node;
  if (isTable(value) || sibling?.type !== 'TOMLKeyValue') return addTables(text, nested(path, value));
  const end = lineEnd(text, sibling.range[1]);
  const indent = text.slice(lineStart(text, sibling.range[0]), sibling.range[0]);
  return splice(text, [end, end], lineEndingOf(text) + indent + pair(path.slice(-sibling.key.keys.length), value));
}

function append(text: string, path: Path, item: Table): string {
  const around = inlineAround(definitionsOf(text), path);
  if (!around) return addTables(text, nested(path, [item]));
  const rest = path.slice(around.path.length);
  return addInline(text, around.node, rest.length === 0 ? inline(item) : pair(rest, [item]));
}

function remove(text: string, path: Path): string {
  const parts = (from: string): Definition[] =>
    definitionsOf(from).filter(
      ({ node, path: own }, _, all) =>
        startsWith(own, path) &&
        !(isInline(node.parent) && all.some((one) => contentOf(one) === node.parent && startsWith(one.path, path))),
    );
  let rest = text;
  // From the end, because an array renumbers its items when the header of one goes.
  for (let left = parts(text).length; left > 0; left--) rest = cut(rest, parts(rest).at(-1)!.node);
  return rest;
}

function treeOf(text: string): AST.TOMLProgram {
  return parseTOML(text, { tomlVersion: '1.1' });
}

/** In the order of the text. */
function definitionsOf(text: string): Definition[] {
  const within = (outer: Path, node: Definition['node'], index: number): Definition[] => {
    const path =
      node.type === 'TOMLTable'
        ? node.resolvedKey
        : [...outer, ...(node.type === 'TOMLKeyValue' ? getStaticTOMLValue(node.key) : [index])];
    const content = contentOf({ path, node });
    const children = content.type === 'TOMLValue' ? [] : content.type === 'TOMLArray' ? content.elements : content.body;
    return [{ path, node }, ...children.flatMap((child, at) => within(path, child, at))];
  };
  return treeOf(text).body[0].body.flatMap((node, at) => within([], node, at));
}

function contentOf({ node }: Definition): AST.TOMLTable | AST.TOMLContentNode {
  return node.type === 'TOMLKeyValue' ? node.value : node;
}

function isInline(node: AST.TOMLNode): node is Inline {
  return node.type === 'TOMLInlineTable' || node.type === 'TOMLArray';
}

/** The innermost inline table or array on a path. TOML lets nothing outside of its brackets add to it. */
function inlineAround(all: readonly Definition[], path: Path): { path: Path; node: Inline } | undefined {
  const found = all.findLast((one) => startsWith(path, one.path) && isInline(contentOf(one)));
  return found && { path: found.path, node: contentOf(found) as Inline };
}

function addInline(text: string, node: Inline, written: string): string {
  const last = (node.type === 'TOMLArray' ? node.elements : node.body).at(-1);
  const at = last?.range[1] ?? node.range[0] + 1;
  return splice(text, [at, at], last ? `, ${written}` : written);
}

/** The file goes on to end with a line break, or without one. */
function addTables(text: string, tables: unknown): string {
  const eol = lineEndingOf(text);
  const written = stringify(tables).trim().replaceAll('\n', eol);
  if (text === '') return written + eol;
  return text.endsWith('\n') ? text + eol + written + eol : text + eol + eol + written;
}

function cut(text: string, node: Definition['node']): string {
  if (isInline(node.parent)) return cutInline(text, node, node.parent);
  if (node.type !== 'TOMLTable') return cutLine(text, node.range);
  const brackets = treeOf(text).tokens.filter(({ range }) => range[0] >= node.key.range[1]);
  const end = brackets[node.kind === 'array' ? 1 : 0]!.range[1];
  const start = lineStart(text, node.range[0]);
  // One blank line belongs to a header: that above it, or at the start of the file that below it.
  const above = text.slice(0, start).replace(/(^|\n)\r?\n$/, '$1');
  const shift = start - above.length;
  const rest = cutLine(above + text.slice(start), [node.range[0] - shift, end - shift]);
  return start === 0 ? rest.replace(/^\r?\n/, '') : rest;
}

/** Removes an item with one comma. Comments between the two stay. */
function cutInline(text: string, node: Definition['node'], parent: Inline): string {
  const { tokens } = treeOf(text);
  const [start, end] = node.range;
  const before = tokens.findLast(({ range }) => range[1] <= start)!;
  const after = tokens.find(({ range }) => range[0] >= end)!;
  const isBlank = (from: number, to: number): boolean => /^[ \t]*$/.test(text.slice(from, to));
  if (before.value === ',' && isBlank(before.range[1], start)) return splice(text, [before.range[0], end], '');
  if (after.value === ',') return cutLine(splice(text, after.range, ''), node.range);
  const rest = cutLine(text, node.range);
  // An inline table of TOML 1.0 must not end with a comma.
  return before.value === ',' && parent.type === 'TOMLInlineTable' ? splice(rest, before.range, '') : rest;
}

/** Removes a range, and its line if nothing else is on it. */
function cutLine(text: string, [start, end]: AST.Range): string {
  const [from, to] = [lineStart(text, start), lineEnd(text, end)];
  if (!beginsLine(text, start)) return splice(text, [start, end], '');
  const behind = text.slice(end, to).trimStart();
  if (behind !== '') return splice(text, [start, to], behind);
  if (to === text.length) return text.slice(0, from).replace(/\r?\n$/, '');
  return text.slice(0, from) + text.slice(to).replace(/^\r?\n/, '');
}

function inline(value: unknown): string {
  if (Array.isArray(value)) return `[ ${value.map(inline).join(', ')} ]`;
  if (!isTable(value)) return stringify({ v: value }).trim().slice('v = '.length);
  const pairs = Object.entries(value).map(([key, inner]) => pair([key], inner));
  return `{ ${pairs.join(', ')} }`;
}

/** The keys that setup writes need no quotes. */
function pair(keys: Path, value: unknown): string {
  return `${keys.join('.')} = ${inline(value)}`;
}

function startsWith(path: Path, prefix: Path): boolean {
  return prefix.every((key, at) => path[at] === key);
}

function splice(text: string, [start, end]: AST.Range, written: string): string {
  return text.slice(0, start) + written + text.slice(end);
}

function beginsLine(text: string, at: number): boolean {
  return text.slice(lineStart(text, at), at).trim() === '';
}

function lineStart(text: string, at: number): number {
  return text.slice(0, at).lastIndexOf('\n') + 1;
}

function lineEnd(text: string, at: number): number {
  return at + text.slice(at).search(/\r?\n|$/);
}

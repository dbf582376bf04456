/** Cuts Markdown into notes: each list item, each paragraph with the code below it, and each row of a table. */
import { shorten } from '@engram/kernel/internal/core';
import MarkdownIt, { type Token } from 'markdown-it';

export interface Note {
  /** Counts from 1. */
  readonly line: number;
  /** The headings, introductions and parent items above it, outermost first. */
  readonly context: readonly string[];
  readonly text: string;
  /** What its id is made of, if that is not its text. */
  readonly written?: string;
}

export interface LeftOut {
  readonly line: number;
  readonly leftOut: string;
}

interface Heading {
  readonly level: number;
  readonly text: string;
  readonly line: number;
  /** Whether a note has it, as its text or in its context. */
  isStored: boolean;
}

interface Block {
  readonly token: Token;
  readonly children: Block[];
}

/** A longer introduction or parent item is a note itself, and only its start is context. */
const contextCharactersMax = 120;

/** The parser skips what is nested deeper. */
const levelsMax = 100;

// Notes keep their inline markup and their link definitions as they are written.
const parser = new MarkdownIt({ html: true }).disable([
  'inline',
  'reference',
  'linkify',
  'replacements',
  'smartquotes',
]);

export function* notesOf(markdown: string): Generator<Note | LeftOut> {
  const tokens = parser.parse(withUsualMarkers(markdown), {});
  const tooDeep = tokens.find(({ level, map }) => level >= levelsMax - 1 && map !== null);
  if (tooDeep) yield { line: lineOf(tooDeep), leftOut: 'text that is nested too deeply' };
  const lines = markdown.split('\n');
  const headings: Heading[] = [];
  const sections = sectionsOf(treeOf(tokens));
  for (const [index, { heading, blocks }] of sections.entries()) {
    if (heading === undefined) {
      yield* notesOfBlocks(blocks, [], lines);
      continue;
    }
    const [level, text, line] = [levelOf(heading), textOf(heading), lineOf(heading.token)];
    yield* closed(headings, level);
    const above = headings.map((outer) => outer.text);
    headings.push({ level, text: labelOf(text), line, isStored: false });
    const notes = [...notesOfBlocks(blocks, [...above, labelOf(text)], lines)];
    const next = sections[index + 1]?.heading;
    const isEmpty = !notes.some(isNote) && (next === undefined || levelOf(next) <= level);
    // A heading such as "Never push to main" says something by itself; one such as "Open questions" does not.
    const isStatement = text.split(/\s+/).length > 2 || text.length > 24 || /[^\0-\u2e7f]{6}/.test(text);
    if (!isLabel(text) || (isEmpty && isStatement)) notes.unshift({ line, context: above, text });
    if (notes.some(isNote)) for (const each of headings) each.isStored = true;
    yield* notes;
  }
  yield* closed(headings, 1);
}

/** Removes the open headings from this level on. */
function* closed(headings: Heading[], level: number): Generator<LeftOut> {
  const outer = headings.filter((heading) => heading.level < level);
  for (const { line, isStored } of headings.splice(outer.length))
    if (!isStored) yield { line, leftOut: 'a heading without text below it' };
}

/** Word processors mark items with •, web pages leave no-break spaces, and some agents put § between their notes. */
function withUsualMarkers(markdown: string): string {
  return markdown
    .replace(
      /^([ \u00a0]*)([-*+•]|#{1,6}|\d+\.)[ \u00a0]/gm,
      (_all, indent: string, marker: string) => `${' '.repeat(indent.length)}${marker === '•' ? '-' : marker} `,
    )
    .replace(/^( *)•\t/gm, '$1- ')
    .replace(/^§$/gm, '');
}

function treeOf(tokens: readonly Token[]): readonly Block[] {
  const open: Block[][] = [[]];
  for (const token of tokens) {
    if (token.nesting === -1) {
      open.pop();
      continue;
    }
    const block: Block = { token, children: [] };
    open.at(-1)!.push(block);
    if (token.nesting === 1) open.push(block.children);
  }
  return open[0]!;
}

function sectionsOf(blocks: readonly Block[]): readonly { heading?: Block; blocks: Block[] }[] {
  const sections: { heading?: Block; blocks: Block[] }[] = [{ blocks: [] }];
  for (const block of blocks)
    if (block.token.type === 'heading_open') sections.push({ heading: block, blocks: [] });
    else sections.at(-1)!.blocks.push(block);
  return sections;
}

/** @param marker The number of the list item that the blocks belong to, or empty. Undefined outside of an item. */
function* notesOfBlocks(
  blocks: readonly Block[],
  context: readonly string[],
  lines: readonly string[],
  marker?: string,
): Generator<Note | LeftOut> {
  let open: Note | undefined;
  let prefix = marker ?? '';
  for (const block of unquoted(blocks)) {
    const { type } = block.token;
    const line = lineOf(block.token);
    if (type === 'hr') continue;
    if (type.endsWith('list_open') || type === 'table_open') {
      const introduces = open !== undefined && (marker !== undefined || /:[*_]*$|^\*\*[^*]+\*\*$|：$/.test(open.text));
      const inner = introduces ? [...context, labelOf(open!.text.replace(/^\d+\. /, ''))] : context;
      const notes = [...(type === 'table_open' ? rowsOf(block, inner, lines) : itemsOf(block, inner, lines))];
      if (open !== undefined && !(introduces && isLabel(open.text) && notes.some(isNote))) yield open;
      yield* notes;
      open = undefined;
      continue;
    }
    const raw = textOf(block);
    const text = type === 'html_block' ? withoutComments(raw) : raw;
    if (text !== raw) yield { line, leftOut: 'an HTML comment' };
    if (text === '' || (type === 'html_block' && /^(<\/?\w+>\s*)+$/.test(text))) continue;
    const continues = marker !== undefined || type === 'fence' || type === 'code_block' || open?.text.endsWith(':');
    if (open !== undefined && continues) open = { ...open, text: `${open.text}\n\n${text}` };
    else {
      if (open !== undefined) yield open;
      open = { line, context, text: prefix + text };
      prefix = '';
    }
  }
  if (open !== undefined) yield open;
}

function* itemsOf(list: Block, context: readonly string[], lines: readonly string[]): Generator<Note | LeftOut> {
  for (const { token, children } of list.children)
    yield* notesOfBlocks(children, context, lines, token.info === '' ? '' : `${token.info}. `);
}

function* rowsOf(table: Block, context: readonly string[], lines: readonly string[]): Generator<Note | LeftOut> {
  const [header, ...rows] = table.children.flatMap((part) => part.children);
  const names = header!.children.map(textOf);
  const unused = new Set(names.filter((name) => name !== ''));
  for (const { token, children } of rows) {
    const line = lineOf(token);
    const written = lines[line - 1]!.trim();
    // The parser drops the cells that a row has too many, as after a `|` in code.
    const row = written.replace(/^[>\s]*\||\|$/g, '');
    const hasMore = row.split(/(?<!\\)\|/).length > names.length;
    const values = hasMore ? cellsOf(row) : children.map(textOf);
    const cells = values.map((cell, at) => (cell && names[at] ? `${names[at]}: ${cell}` : cell));
    const text = cells.filter((cell) => cell !== '').join('; ');
    if (text !== '') yield { line, context, text, ...(hasMore && { written }) };
    for (const [at, cell] of cells.entries()) if (cell !== '') unused.delete(names[at]!);
  }
  const leftOut = rows.length === 0 ? 'a table without rows' : 'the name of a column without values';
  if (unused.size > 0) yield { line: lineOf(table.token), leftOut };
}

/** A `|` in code or in a link such as `[[page|name]]` belongs to its cell. */
function cellsOf(row: string): readonly string[] {
  const marked = row.replace(/`[^`]*`|\[\[[^[\]]*\]\]|\\\||\|/g, (found) => (found === '|' ? '\n' : found));
  return marked.split('\n').map((cell) => cell.trim().replaceAll('\\|', '|'));
}

/** A comment that is never closed is text. */
function withoutComments(html: string): string {
  return html.replace(/<!--.*?(-->|$)/gs, (comment, end) => (end === '' ? comment : '')).trim();
}

function unquoted(blocks: readonly Block[]): readonly Block[] {
  return blocks.flatMap((block) => (block.token.type === 'blockquote_open' ? unquoted(block.children) : [block]));
}

function textOf({ token: { type, content, markup, info }, children }: Block): string {
  if (type === 'fence') return `${markup}${info}\n${content.replace(/\n$/, '')}\n${markup}`;
  if (type === 'code_block') return content.trimEnd().replace(/^/gm, '    ');
  return (children[0]?.token.content ?? content).trim();
}

/** Whether the text is whole in the context of the notes below it. */
function isLabel(text: string): boolean {
  return text.length <= contextCharactersMax && !text.includes('\n\n');
}

function labelOf(text: string): string {
  const line = shorten(text.split('\n\n', 1)[0]!.replace(/\s+/g, ' '), contextCharactersMax);
  return line
    .replace(/[:：]$/, '')
    .replace(/^\*\*([^*]+)\*\*$/, '$1')
    .replace(/[:：]$/, '');
}

const isNote = (found: Note | LeftOut): found is Note => 'text' in found;
const levelOf = ({ token }: Block): number => Number(token.tag.slice(1));
const lineOf = ({ map }: Token): number => (map?.[0] ?? 0) + 1;

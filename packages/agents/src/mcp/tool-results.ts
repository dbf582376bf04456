/** How the tools show memories and errors to an agent. */
import { textStart } from '@engram/kernel/internal/core';
import { metadataKeys, pinnedTag } from '@engram/memory/internal/choices';
import type { CallToolResult } from '@modelcontextprotocol/server';
import { z } from 'zod';
import { originKeys, type Project } from '../origins.js';
import { ownMetadataOf, type Copy } from '../repeats/copies.js';
import type { DistinctHit } from '../repeats/distinct.js';
import { relationOf } from '../repeats/projects.js';
import { maskedPart } from '../secrets/index.js';
import { formatIn, type Zone } from '@engram/common/zones';

/** Longer texts are cut in lists of memories. One large memory would otherwise fill the context of an agent. */
export const charactersShown = 2_000;
/** The tags of a memory get this share of that. */
const tagsShare = 0.25;
/** The metadata of a memory gets as much as its text, and one value this share of that. */
const valueShare = 0.25;
/** Of a memory that a result only names. */
const namedCharacters = 200;
const namedMax = 10;
export const sourceMax = 1_000;
/** Of the memories in one result. Claude Code refuses a result of more than 25 000 tokens. */
const resultBytesMax = 40_000;

/** The agent that a result is for. */
export interface Reader {
  readonly project: Project | undefined;
  readonly seesSecrets: boolean;
  readonly zone: Zone;
}

export const memory = z.object({
  id: z.string(),
  key: z.string().optional(),
  content: z.string(),
  characters: z.number().optional().describe('Length of a text that was cut; list_memories with the id has all of it'),
  when: z.string(),
  tags: z.array(z.string()).optional(),
  written_by: z.string().optional(),
  source: z.string().optional(),
  supersedes: z.string().optional(),
  expires: z.string().optional(),
  metadata: z.record(z.string(), z.unknown()).optional(),
  other_project: z.string().optional().describe('It is not about the project that you work in'),
});

export function fields(copy: Copy, reader: Reader, charactersMax = charactersShown): z.infer<typeof memory> {
  const { id, content, whenMs, tags } = copy;
  const own = metadataFields(copy, reader, charactersMax);
  let room = tagsShare * charactersMax;
  return {
    id,
    content: partOf(content, 0, charactersMax, reader),
    ...(content.length > charactersMax && { characters: content.length }),
    when: formatIn(reader.zone, whenMs),
    ...(tags.length > 0 && {
      tags: tags.filter((tag) => (room -= tag.length) >= 0).map((tag) => partOf(tag, 0, tag.length, reader)),
    }),
    ...originFields(copy, reader),
    ...(own.length > 0 && { metadata: Object.fromEntries(own) }),
  };
}

/** The fields that come from Engram's own metadata. */
export function originFields(copy: Copy, reader: Reader): Record<string, string> {
  const { tags, metadata } = copy;
  const origin = textsOf({
    key: metadata?.[metadataKeys.key],
    written_by: metadata?.[metadataKeys.writtenBy],
    source: metadata?.[metadataKeys.source],
    supersedes: metadata?.[metadataKeys.supersedes],
    expires: !tags.includes(pinnedTag) && metadata?.[metadataKeys.expiresAt],
    other_project: relationOf(copy, reader.project) === 'other' && metadata?.[originKeys.projectName],
  });
  return Object.fromEntries(Object.entries(origin).map(([key, text]) => [key, partOf(text, 0, sourceMax, reader)]));
}

/** The first few of the memories that a result names beside its subject, with the start of their texts. */
export function named(memories: readonly Copy[], reader: Reader): z.infer<typeof memory>[] {
  return memories.slice(0, namedMax).map((each) => fields(each, reader, namedCharacters));
}

/** The application's metadata. If not all of it fits, the shortest entries are kept: ids and names tell records apart. */
function metadataFields(copy: Copy, reader: Reader, charactersMax: number): [string, unknown][] {
  const entries = ownMetadataOf(copy).map(([name, value]) => {
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    const length = Math.min(text.length, valueShare * charactersMax);
    return { name, value, text, length };
  });
  const shown: [string, unknown][] = [];
  let room = charactersMax;
  for (const { name, value, text, length } of entries.sort((a, b) => a.length - b.length)) {
    room -= name.length + length;
    if (room < 0) break;
    // A name such as `password` is what marks its value as a secret.
    const label = `${name}: `;
    const part = partOf(label + text, label.length, length, reader).slice('…'.length);
    shown.push([partOf(name, 0, name.length, reader), part === text ? value : part]);
  }
  if (shown.length < entries.length) shown.push(['…', `${entries.length - shown.length} more`]);
  return shown;
}

/** @param content The whole text, as the reader may see it. */
export function wholeFields(copy: Copy, reader: Reader, content: string): z.infer<typeof memory> {
  return { ...fields({ ...copy, content: '' }, reader, Infinity), content };
}

export const recalled = memory.extend({
  excerpt: z.boolean().optional().describe('Only a part of the text, around the match'),
  confidence: z.number(),
  context: z.boolean().optional().describe('No match itself: the reply to one'),
  copies: z.number().optional().describe('How often this text is stored'),
  same_text: z.array(z.string()).optional().describe('Ids of copies that are not shown'),
});

/**
 * @param placed The ids of all hits of the result.
 * @param start Where the excerpt of a long text begins.
 */
export function hitFields(
  { memory, copies, confidence, context }: DistinctHit,
  reader: Reader,
  placed: ReadonlySet<string>,
  start = 0,
): z.infer<typeof recalled> {
  const unplaced = copies.map(({ id }) => id).filter((id) => !placed.has(id));
  return {
    ...fields(memory, reader),
    ...(memory.content.length > charactersShown && {
      content: partOf(memory.content, start, charactersShown, reader),
      excerpt: true,
    }),
    // Two decimals would show the hits of a long query as 0.
    confidence: Number(confidence.toPrecision(2)),
    ...(context === true && { context }),
    ...(copies.length > 1 && { copies: copies.length }),
    ...(unplaced.length > 0 && { same_text: unplaced.slice(0, namedMax) }),
  };
}

function partOf(text: string, near: number, length: number, { seesSecrets }: Reader): string {
  const start = textStart(text, near).length;
  const end = start + textStart(text.slice(start), length).length;
  const part = seesSecrets ? text.slice(start, end) : maskedPart(text, start, end);
  return `${start > 0 ? '…' : ''}${part}${end < text.length ? '…' : ''}`;
}

/** The first ones that fit into a result, and at least one. */
export function fitting<Shown>(all: readonly Shown[]): Shown[] {
  let bytes = 0;
  return all.filter((each, at) => (bytes += Buffer.byteLength(JSON.stringify(each))) <= resultBytesMax || at === 0);
}

/** The result as data for programs, and as text for clients that only read text. Agents can act on errors themselves. */
export async function answered<Fields extends Record<string, unknown>>(
  work: () => Promise<Fields>,
): Promise<CallToolResult & { structuredContent?: Fields }> {
  try {
    const structuredContent = await work();
    return { content: [{ type: 'text', text: JSON.stringify(structuredContent) }], structuredContent };
  } catch (error) {
    // That of the client, or that of a node.
    const { name, code, message, hint } = error as { name?: string; code?: string; message?: string; hint?: string };
    if (name !== 'EngramError') throw error;
    return { content: [{ type: 'text', text: `${code}: ${message}\n${hint}` }], isError: true };
  }
}

/** Without the keys whose value is no text. */
export function textsOf(values: Readonly<Record<string, unknown>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

export const timestamp = (ms: number): string => new Date(ms).toISOString();

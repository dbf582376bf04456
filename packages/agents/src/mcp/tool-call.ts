/** What the tools have in common: the caller's view of the memories, and the arguments that several of them take. */
import type { EngramClient, MemoryFilter, RecallAnswer } from '@engram/client';
import { EngramError } from '@engram/kernel';
import { describeValue, isMemoryId } from '@engram/kernel/internal/core';
import { turnForShortWork } from '@engram/kernel/internal/node';
import { metadataKeys } from '@engram/memory/internal/choices';
import type * as Core from '@engram/memory/internal/core';
import type { CallToolResult, InputRequiredResult, McpServer, ServerContext } from '@modelcontextprotocol/server';
import type { z } from 'zod';
import { parseTimestamp } from '@engram/common/rfc3339';
import { originKeys } from '../origins.js';
import type { RememberOnce } from '../remember-once.js';
import { namesAnother } from '../repeats/projects.js';
import type { Search } from '../repeats/search.js';
import { maskSecretsInTurns } from '../secrets/index.js';
import { dateAsTimestamp, type Edge, type Zone } from '@engram/common/zones';
import type { Reach } from './reach.js';
import { text } from './tool-arguments.js';
import type { Reader } from './tool-results.js';

/** What the tools call. */
export type ToolMemories = Pick<EngramClient, 'recall' | 'list' | 'get' | 'history'> & {
  readonly remember: RememberOnce;
  forget(id: string, options?: Where): Promise<boolean>;
};

export interface Where {
  readonly space?: string;
}

export interface ToolCall {
  /** Those within `reach`. */
  readonly memories: ToolMemories;
  readonly reach: Reach;
  /** Also those that the agent may not read. */
  readonly unfiltered: ToolMemories;
  readonly reader: Reader;
  readonly writer: string | undefined;
  /** See `ClientContext`. */
  readonly lacksRoots: boolean;
}

/** What a tool is registered with. */
export interface Toolbox {
  readonly server: McpServer;
  /** Whether the connection can use only one space. */
  readonly isLocked: boolean;
  /** Finds out who calls, runs the work, and makes a result of its value or its error. */
  readonly run: (
    context: ServerContext,
    given: { readonly project?: string | undefined },
    work: (call: ToolCall) => Promise<Record<string, unknown>>,
    /** The text that the call is to remember. If that is lost, any later result gets a `warning`. */
    stores?: string,
  ) => Promise<CallToolResult | InputRequiredResult>;
}

export const limitMax = 100;

// Every word of a description is part of the context of each conversation.
export const time = text().describe('2026-05-01 or 2026-05-01T09:00:00Z');
export const otherProject = text().optional().describe('Name of another project, only if the user asks about it');
export const filters = { after: time.optional(), before: time.optional(), written_by: text().optional() };

/** Loaded with the first call, because a client waits only briefly for `engram mcp` to start. */
export const loadCore = (): Promise<typeof Core> => import('@engram/memory/internal/core');

export const whereOf = (space: string | undefined): Where => (space === undefined ? {} : { space });

export function searchIn(memories: ToolMemories, where: Where & { readonly timeoutMs?: number }): Search<RecallAnswer> {
  return (cue, limit) => memories.recall(cue, { limit, ...where });
}

/** What to tell the agent, if a call would reach the memory by naming its project. */
export async function adviceIfElsewhere(call: ToolCall, id: string, where: Where): Promise<string | undefined> {
  const found = await call.unfiltered.get(id, where);
  if (found === undefined || (await call.reach.hidingIn(where).askableAmong([found])).length === 0) return undefined;
  const { [originKeys.project]: projectId, [originKeys.projectName]: name } = found.metadata ?? {};
  return typeof name === 'string' && !namesAnother(name, call.reader.project)
    ? `It has the name of this one. If the user means that project, give its id ${JSON.stringify(projectId)} as \`project\`.`
    : 'If the user means that project, give its name as `project`.';
}

/** An empty result would say that there is no such memory. */
export async function refuseIfElsewhere(call: ToolCall, id: string, where: Where): Promise<void> {
  const hint = await adviceIfElsewhere(call, id, where);
  if (hint !== undefined)
    throw new EngramError('forbidden', `${id} belongs to another project; nothing was changed`, { hint });
}

export async function masked(text: string, reader: Reader): Promise<{ readonly text: string; readonly count: number }> {
  return reader.seesSecrets ? { text, count: 0 } : maskSecretsInTurns(text, turnForShortWork);
}

export function filterOf(
  { after, before, written_by }: z.infer<z.ZodObject<typeof filters>>,
  zone: Zone,
): MemoryFilter {
  return {
    ...(after !== undefined && { afterMs: msOf('after', after, zone) }),
    ...(before !== undefined && { beforeMs: msOf('before', before, zone) }),
    ...(written_by !== undefined && { metadata: { [metadataKeys.writtenBy]: written_by } }),
  };
}

export function idOf(argument: 'id' | 'also' | 'around' | 'supersedes' | 'cursor', given: string): string {
  if (isMemoryId(given)) return given;
  throw new EngramError('invalid_argument', `${argument} is ${describeValue(given)}, which is not the id of a memory`, {
    hint: `Take it from ${argument === 'cursor' ? '`next` of the page before, with the same order' : 'recall or list_memories'}.`,
  });
}

/** A date is a day of the zone. Nothing else is guessed: `Date.parse` takes "December 31" for a day of 2001. */
export function msOf(field: string, text: string, zone: Zone, edge?: Edge): number {
  return parseTimestamp(field, dateAsTimestamp(text, zone, edge));
}

/** Conversations as Claude Code and Cursor record them: a memory for each message, without tools and thinking. */
import { isAbsolute } from 'node:path';
import { metadataKeys } from '@engram/memory/choices';
import { projectMetadata, type Project } from '@engram/api/origins';
import { repositoryOf } from '../agents/project.js';
import { failure, isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { turnIdOf } from './ids.js';
import { encodingEntries, joinLines } from './line-faults.js';
import { split } from './split-text.js';
import type { Text } from './text.js';
import { readTime } from './times.js';

interface Message {
  readonly kind: 'message';
  readonly place: string;
  readonly role: 'user' | 'assistant';
  /** With what the client has added. */
  readonly text: string;
  readonly record?: Fields;
}

/** Cursor's older transcripts are plain text. */
const plainStart = /^user:\n(?:[^]*\n)?<user_query>/;

/** What Claude Code puts into the turn of the user: notices, and commands with their output. */
const inserted =
  /<(system-reminder|(?:local-)?command-[a-z]+|bash-[a-z]+|ide_[a-z_]+|task-notification|user-prompt-submit-hook)>[^]*?(?:<\/\1>|$)|^\[Request interrupted by user.*\]$/g;

export function isTranscript(head: string): boolean {
  // The head may end inside a long first message.
  if (plainStart.test(head) || /^\{"(parentUuid":|role":"user","message":\{)/m.test(head)) return true;
  return head.split('\n', 100).some((line) => line.includes('"message"') && roleOf(recordIn(line)) !== undefined);
}

export async function* readTranscript(text: Text, source: string | undefined, home: string): AsyncGenerator<Entry> {
  let conversation: unknown;
  let project: Project | undefined;
  let whenMs: number | undefined;
  let index = 0;
  for await (const message of plainStart.test(text.head) ? plainMessages(text) : jsonMessages(text)) {
    if (message.kind !== 'message') {
      yield message;
      continue;
    }
    const { place, role, record: { uuid, cwd, timestamp } = {} } = message;
    const said = (role === 'user' ? typedIn(message.text) : message.text.replaceAll('[REDACTED]', '')).trim();
    if (said === '') continue;
    if (conversation === undefined) {
      // A session that is resumed begins with the same message. Only Claude Code gives that an id.
      conversation = uuid ?? message.text;
      if (isText(cwd) && isAbsolute(cwd)) project = await repositoryOf(cwd, home).catch(() => undefined);
    }
    const statedMs = msOf(timestamp ?? /^\s*<timestamp>(.*)<\/timestamp>/m.exec(message.text)?.[1]);
    for (const part of split(said)) {
      // Recall finds the reply to a message by its time, so each one is later than the last.
      whenMs = whenMs === undefined ? statedMs : Math.max(whenMs + 1, statedMs ?? 0);
      const content = `${role === 'user' ? 'User' : 'Assistant'}: ${part}`;
      const metadata = {
        [metadataKeys.writtenBy]: role,
        ...(source !== undefined && { [metadataKeys.source]: source }),
        ...projectMetadata(project),
      };
      const fields = { content, ...(whenMs !== undefined && { when: new Date(whenMs).toISOString() }), metadata };
      yield { kind: 'draft', place, fields, id: turnIdOf(conversation, index++, content), isDerived: true };
    }
  }
  yield remark('only what the user and the assistant said was read, without tool calls, their output and thinking');
}

async function* jsonMessages(text: Text): AsyncGenerator<Message | Entry> {
  for await (const line of text.lines()) {
    yield* encodingEntries(line);
    if (line.fault !== undefined) continue;
    const [place, record] = [`line ${line.number}`, recordIn(line.text)];
    const role = roleOf(record);
    if (record === undefined) yield failure(place, 'is not a JSON object');
    else if (role !== undefined && !isOfClient(record)) {
      const { content } = record['message'] as Fields;
      const blocks = Array.isArray(content) ? content.filter(isObject) : [{ type: 'text', text: content }];
      if (blocks.some(({ type }) => type === 'tool_result')) continue;
      const texts = blocks.map(({ type, text: said }) => type === 'text' && said).filter(isText);
      yield { kind: 'message', place, role, text: texts.join('\n\n'), record };
    }
  }
}

async function* plainMessages(text: Text): AsyncGenerator<Message | Entry> {
  let line = 1;
  for (const turn of (yield* joinLines(await text.whole())).split(/^(?=(?:user|assistant|A):$)/m)) {
    const said = turn.replace(/^.*\n?/, '').replace(/^\[Thinking\].*(\n.+)*/gm, '');
    const role = turn.startsWith('user:') ? 'user' : 'assistant';
    yield { kind: 'message', place: `line ${line}`, role, text: said.split(/^\[Tool (?:call|result)\]/m)[0]! };
    line += turn.split('\n').length - 1;
  }
}

function recordIn(line: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(line);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function roleOf(record: Fields | undefined): Message['role'] | undefined {
  const role = isObject(record?.['message']) && !('content' in record) && (record['role'] ?? record['type']);
  return role === 'user' || role === 'assistant' ? role : undefined;
}

/** Messages of subagents, and those that the client has written in the name of either side. */
function isOfClient(record: Fields): boolean {
  const flags = ['isMeta', 'isSidechain', 'isCompactSummary', 'isApiErrorMessage', 'toolUseResult'];
  return flags.some((flag) => record[flag]) || (record['message'] as Fields)['model'] === '<synthetic>';
}

/** Cursor wraps what the user typed, and puts attached files around it. */
function typedIn(text: string): string {
  const query = /<user_query>([^]*)<\/user_query>/.exec(text)?.[1];
  return query ?? text.replace(inserted, '').replace(/^<timestamp>.*<\/timestamp>/, '');
}

/** Cursor writes `Monday, Aug 3, 2026, 9:00 AM (UTC+2)`. */
function msOf(stated: unknown): number | undefined {
  if (!isText(stated)) return undefined;
  const time = readTime(
    stated.replace(
      /\(UTC(?:([+-])(\d\d?)(:\d\d)?)?\)$/,
      (_all, sign = '+', hours = '0', minutes = ':00') => `${sign}${hours.padStart(2, '0')}${minutes}`,
    ),
  );
  return time.kind === 'time' ? Date.parse(time.iso) : undefined;
}

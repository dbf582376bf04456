/** What happened in a conversation, from the records of Claude Code and Cursor. */
import { failure, isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { FactReader, type SeenFact } from './chat-facts.js';
import { unknownContent } from './chat-remarks.js';
import { encodingEntries, joinLines } from './line-faults.js';
import type { Text } from './text.js';
import { localOf, readTime } from './times.js';

export type Step =
  /** The user begins a turn. */
  | { readonly kind: 'request'; readonly text: string }
  /** The user says something during a turn, perhaps in reply to a `question`. */
  | { readonly kind: 'interjection'; readonly text: string; readonly question?: string }
  /** Claude Code writes each block of a message as a record, with the id of the message. */
  | { readonly kind: 'reply'; readonly text: string; readonly messageId?: unknown }
  | { readonly kind: 'tool-call' }
  /** The client writes in the name of the user, as when a background task has ended. */
  | { readonly kind: 'notice' };

/** One record of a transcript. */
export interface ChatEvent {
  readonly kind: 'event';
  readonly place: string;
  readonly steps: readonly Step[];
  /** Only Claude Code has these two. */
  readonly uuid?: unknown;
  readonly cwd?: unknown;
  readonly whenMs?: number | undefined;
  /** Of an ordinary message. `raw` includes what the client has added. */
  readonly message?: { readonly role: Role; readonly raw: string; readonly said: string };
}

type Role = 'user' | 'assistant';

/** Cursor's older transcripts are plain text. */
const plainStart = /^user:\n(?:[^]*\n)?<user_query>/;

/** What Claude Code puts into the turn of the user: notices, and commands with their output. */
const inserted =
  /<(system-reminder|(?:local-)?command-[a-z]+|bash-[a-z]+|ide_[a-z_]+|task-notification|user-prompt-submit-hook)>[^]*?(?:<\/\1>|$)|^\[Request interrupted by user.*\]$/g;
const reminder = /<system-reminder>[^]*?<\/system-reminder>/g;
const timeAtStart = /^<timestamp>.*<\/timestamp>/;
const noticeStart = /^\s*<((task|agent|bash)-notification|(teammate|cross-session)-message)[\s>]/;
const refusal = /^The user doesn't want to proceed with this tool use\..* the user said:\n/;

/** Text, and what the general note on transcripts names. */
const knownBlock = /^(text|(redacted_)?thinking|image|document|(\w+_)?tool_(use|result))$/;
const ofCodex = 'is a session of Codex, and only those of Claude Code and Cursor are read';

export const isPlainTranscript = (head: string): boolean => plainStart.test(head);

export function isTranscript(head: string): boolean {
  // The head may end inside a long first message.
  if (isPlainTranscript(head) || /^\{"(parentUuid":|role":"user","message":\{)/m.test(head)) return true;
  // A session of Codex is refused by name, and not read as a table.
  if (/^\{("timestamp":"[^"]*",)?"type":"session_meta","payload":/.test(head)) return true;
  return head.split('\n', 100).some((line) => line.includes('"message"') && roleOf(recordIn(line)) !== undefined);
}

/** @param prefix Goes in front of each place. */
export function chatEventsOf(text: Text, prefix: string): AsyncGenerator<ChatEvent | SeenFact | Entry> {
  return isPlainTranscript(text.head) ? plainEvents(text, prefix) : jsonEvents(text, prefix);
}

async function* plainEvents(text: Text, prefix: string): AsyncGenerator<ChatEvent | Entry> {
  let line = 1;
  for (const turn of (yield* joinLines(await text.whole(), prefix)).split(/^(?=(?:user|assistant|A):$)/m)) {
    const body = turn.replace(/^.*\n?/, '').replace(/^\[Thinking\].*(\n.+)*/gm, '');
    const raw = body.split(/^\[Tool (?:call|result)\]/m)[0]!;
    const message = messageOf(turn.startsWith('user:') ? 'user' : 'assistant', raw);
    const steps = stepsOf(message, raw !== body);
    yield { kind: 'event', place: `${prefix}line ${line}`, steps, message, whenMs: msOf(undefined, raw) };
    line += turn.split('\n').length - 1;
  }
}

async function* jsonEvents(text: Text, prefix: string): AsyncGenerator<ChatEvent | SeenFact | Entry> {
  const [queue, facts] = [new Queue(), new FactReader()];
  for await (const line of text.lines()) {
    const [place, record] = [`${prefix}line ${line.number}`, recordIn(line.text)];
    if (line.isOpen && record === undefined && (line.fault !== undefined || line.text.startsWith('{')))
      return yield remark('an unfinished last line was left out; import again when the client has written it', place);
    yield* encodingEntries(line, prefix);
    if (line.fault !== undefined) continue;
    if (record === undefined) yield failure(place, 'is not a JSON object');
    if (record === undefined || record['isSidechain']) continue;
    if (isOfCodex(record)) return yield failure(place, ofCodex);
    for (const kind of unknownKindsIn(record)) yield unknownContent(kind, place);
    yield* facts.read(record);
    const { steps, message } = contentOf(record, queue);
    if (steps.length === 0) continue;
    const { uuid, cwd, timestamp } = record;
    yield {
      kind: 'event',
      place,
      steps,
      uuid,
      cwd,
      whenMs: msOf(timestamp, message?.raw),
      ...(message && { message }),
    };
  }
}

function isOfCodex({ type, payload }: Fields): boolean {
  return (type === 'session_meta' || type === 'response_item') && isObject(payload);
}

/** A record without a message is bookkeeping of the client. */
function unknownKindsIn(record: Fields): unknown[] {
  const { message, role, type } = record;
  if (!isObject(message)) return [];
  if (roleOf(record) === undefined) return [role ?? type];
  const { content } = message;
  const types = (isObject(content) ? [{}] : blocksOf(content)).map((block: Fields) => block['type']);
  return types.filter((each) => !isText(each) || !knownBlock.test(each));
}

function contentOf(record: Fields, queue: Queue): Pick<ChatEvent, 'steps' | 'message'> {
  const { type, attachment, toolUseResult } = record;
  if (type === 'queue-operation') return { steps: interjections(queue.apply(record)) };
  if (isObject(attachment) && attachment['type'] === 'queued_command') {
    const text = textOf(attachment['prompt']);
    return { steps: isOfPerson(attachment) && queue.isNews(text, 'attachment') ? interjections(text) : [] };
  }
  const role = roleOf(record);
  if (role === undefined) return { steps: [] };
  const { content, model, id } = record['message'] as Fields;
  const blocks = blocksOf(content);
  if (toolUseResult || blocks.some((block) => block['type'] === 'tool_result'))
    return { steps: role === 'user' ? typedAtTool(blocks, toolUseResult) : [] };
  if (['isMeta', 'isCompactSummary', 'isApiErrorMessage'].some((flag) => record[flag]) || model === '<synthetic>')
    return { steps: role === 'user' ? [{ kind: 'notice' }] : [] };
  const message = messageOf(role, textOf(content));
  if (role === 'user' && !isOfPerson(record)) return { steps: [{ kind: 'notice' }], message };
  const callsTool = blocks.some((block) => block['type'] === 'tool_use');
  return { steps: stepsOf(message, callsTool, id), message };
}

/**
 * What is typed while Claude Code works waits in a queue. `dequeue` makes it an ordinary message, and `popAll` returns it
 * to the editor. `remove` hands it to the running turn, of which only later versions also write an attachment.
 */
class Queue {
  readonly #waiting: string[] = [];
  /** The texts of which only one of the two records has come. */
  readonly #delivered = new Map<string, string>();

  /** The text that the record hands to the running turn, if any. */
  apply({ operation, content }: Fields): string {
    if (operation === 'enqueue') this.#waiting.push(textOf(content));
    else if (operation === 'popAll') this.#waiting.length = 0;
    else {
      const at = isText(content) ? this.#waiting.indexOf(content) : 0;
      const [text = ''] = at === -1 ? [] : this.#waiting.splice(at, 1);
      if (operation === 'remove' && this.isNews(text, 'remove')) return text;
    }
    return '';
  }

  isNews(text: string, record: 'remove' | 'attachment'): boolean {
    const isFirst = (this.#delivered.get(text) ?? record) === record;
    if (isFirst) this.#delivered.set(text, record);
    else this.#delivered.delete(text);
    return isFirst;
  }
}

/** The answers to the agent's questions, and what the user has added to allowing or refusing a call. */
function typedAtTool(blocks: readonly Fields[], result: unknown): Step[] {
  const { answers, annotations }: Fields = isObject(result) ? result : {};
  const answered = Object.entries(isObject(answers) ? answers : {}).flatMap(([question, answer]): Step[] => {
    const annotation = isObject(annotations) ? annotations[question] : undefined;
    const text = [[answer].flat().filter(isText).join(', '), isObject(annotation) && annotation['notes']].filter(
      isText,
    );
    return text.length === 0 ? [] : [{ kind: 'interjection', question, text: [...new Set(text)].join('\n') }];
  });
  const reasons = blocks
    .map(({ is_error: isError, content }) => (isError === true ? textOf(content) : ''))
    .flatMap((text) => (refusal.test(text) ? text.replace(refusal, '') : []));
  return [...answered, ...[...reasons, textOf(blocks)].flatMap(interjections)];
}

function interjections(raw: string): Step[] {
  const text = typedIn(raw);
  return text === '' ? [] : [{ kind: 'interjection', text }];
}

function stepsOf(
  { role, raw, said }: NonNullable<ChatEvent['message']>,
  callsTool: boolean,
  messageId?: unknown,
): Step[] {
  if (role === 'user') return [typedIn(raw) === '' ? { kind: 'notice' } : { kind: 'request', text: typedIn(raw) }];
  const reply: Step[] = said === '' ? [] : [{ kind: 'reply', text: said, messageId }];
  return callsTool ? [...reply, { kind: 'tool-call' }] : reply;
}

function messageOf(role: Role, raw: string): NonNullable<ChatEvent['message']> {
  return { role, raw, said: role === 'user' ? proseIn(raw) : raw.replaceAll('[REDACTED]', '').trim() };
}

/** With slash commands and shell commands as they were typed. */
function typedIn(raw: string): string {
  if (noticeStart.test(raw)) return '';
  const tagged = (tag: string): string | undefined => new RegExp(`<${tag}>([^]*?)</${tag}>`).exec(raw)?.[1];
  const command = /^\s*<command-/.test(raw) ? [tagged('command-name'), tagged('command-args')] : [];
  const shell = /^\s*<bash-input>/.test(raw) ? ['!', tagged('bash-input')] : [];
  return [...command, ...shell, typedProseIn(raw)].filter(isText).join(' ').trim();
}

/** A tag that is not closed, and follows words on its line, is a word of the user. */
function typedProseIn(raw: string): string {
  const prose = proseIn(raw);
  if (prose === '' || raw.includes('</user_query>')) return prose;
  const text = raw.replace(inserted, (all: string, tag: string | undefined, at: number) => {
    const followsWords = /[^\s>] ?$/.test(raw.slice(Math.max(0, at - 2), at));
    if (!followsWords || all.endsWith(`</${tag}>`)) return '';
    return all.replace(reminder, '');
  });
  return text.replace(timeAtStart, '').trim();
}

/** Cursor wraps what the user typed, and puts attached files around it. */
function proseIn(raw: string): string {
  const query = /<user_query>([^]*)<\/user_query>/.exec(raw)?.[1];
  return (query ?? raw.replace(inserted, '').replace(timeAtStart, '')).trim();
}

/** Background tasks and other agents use the same records as the user. */
function isOfPerson({ origin, isMeta, commandMode = 'prompt' }: Fields): boolean {
  return !isMeta && commandMode === 'prompt' && (!isObject(origin) || origin['kind'] === 'human');
}

function blocksOf(content: unknown): Fields[] {
  return Array.isArray(content) ? content.filter(isObject) : [{ type: 'text', text: content }];
}

function textOf(content: unknown): string {
  const texts = blocksOf(content).map(({ text }) => text);
  return texts.filter(isText).join('\n\n');
}

function recordIn(line: string): Fields | undefined {
  try {
    const value: unknown = JSON.parse(line);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function roleOf(record: Fields | undefined): Role | undefined {
  const role = isObject(record?.['message']) && !('content' in record) && (record['role'] ?? record['type']);
  return role === 'user' || role === 'assistant' ? role : undefined;
}

/** Cursor writes `Monday, Aug 3, 2026, 9:00 AM (UTC+2)` into the message. */
function msOf(timestamp: unknown, raw = ''): number | undefined {
  const stated = timestamp ?? /^\s*<timestamp>(.*)<\/timestamp>/m.exec(raw)?.[1];
  if (!isText(stated)) return undefined;
  const time = readTime(
    stated.replace(
      /\(UTC(?:([+-])(\d\d?)(:\d\d)?)?\)$/,
      (_all, sign = '+', hours = '0', minutes = ':00') => `${sign}${hours.padStart(2, '0')}${minutes}`,
    ),
  );
  return time.kind === 'time' ? Date.parse(localOf(time)) : undefined;
}

/** A conversation as exchanges: each request together with what came of it. */
import { basename, extname, isAbsolute } from 'node:path';
import { shorten } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/choices';
import { originKeys, projectMetadata, type Project } from '@engram/api/origins';
import { maskSecrets } from '@engram/api/secrets';
import { projectOf } from '../agents/project.js';
import { chatEventsOf, type ChatEvent } from './chat-events.js';
import { ConversationFacts, type Heard, type UnlinkedExchange } from './chat-facts.js';
import { isText, remark, type Entry } from './entries.js';
import { exchangeIdOf, turnIdOf } from './ids.js';
import { split } from './split-text.js';
import type { Text } from './text.js';
import { Turn } from './turn.js';

export interface TranscriptOptions {
  readonly home: string;
  readonly keepsSecrets: boolean;
  /** Undefined for standard input. */
  readonly file?: { readonly path: string; readonly modifiedMs: number };
  /** Goes in front of each place, to tell the files of a folder apart. */
  readonly shown?: string;
}

interface OpenExchange {
  readonly first: ChatEvent;
  readonly turn: Turn;
  readonly earlierIds: string[];
  readonly heard: Heard;
}

const leftOut =
  'each request was read with its outcome, without tool calls, thinking and what the agent said on the way';
/** Each further part of a long exchange begins with this much of the request. */
const requestCharacters = 120;
/** A fact may be remembered or withdrawn some requests after it was said, so this many exchanges wait for what follows. */
const heldMax = 200;

export async function* readTranscript(text: Text, options: TranscriptOptions): AsyncGenerator<Entry> {
  const conversation = new Conversation(options);
  const facts = new ConversationFacts();
  const held: [UnlinkedExchange, Heard][] = [];
  let open: OpenExchange | undefined;
  for await (const event of chatEventsOf(text, options.shown === undefined ? '' : `${options.shown}, `)) {
    if (event.kind === 'fact') {
      facts.add(event);
      continue;
    }
    if (event.kind !== 'event') {
      yield event;
      continue;
    }
    if (open === undefined || event.steps[0]?.kind === 'request') {
      if (open !== undefined) held.push([await conversation.close(open), open.heard]);
      if (held.length > heldMax) yield facts.linked(...held.shift()!);
      open = { first: event, turn: new Turn(), earlierIds: [], heard: facts.beginExchange() };
    }
    const earlierIds = conversation.earlierIdsOf(event);
    open.earlierIds.push(...earlierIds);
    for (const step of event.steps) {
      open.turn.add(step, earlierIds);
      if (step.kind === 'request' || step.kind === 'interjection') facts.hear(step.text);
    }
  }
  if (open !== undefined) held.push([await conversation.close(open), open.heard]);
  for (const exchange of held) yield facts.linked(...exchange);
  yield remark(leftOut);
}

class Conversation {
  readonly #options: TranscriptOptions;
  #identity: unknown;
  #project: Project | undefined;
  #exchanges = 0;
  #whenMs: number | undefined;
  #earlierIdentity: unknown;
  #messages = 0;

  constructor(options: TranscriptOptions) {
    this.#options = options;
  }

  earlierIdsOf({ uuid, message }: ChatEvent): string[] {
    if (message === undefined || message.said === '') return [];
    this.#earlierIdentity ??= uuid ?? message.raw;
    const speaker = message.role === 'user' ? 'User' : 'Assistant';
    return [...split(message.said)].map((part) =>
      turnIdOf(this.#earlierIdentity, this.#messages++, `${speaker}: ${part}`),
    );
  }

  async close({ first, turn, earlierIds }: OpenExchange): Promise<UnlinkedExchange> {
    const { file, keepsSecrets } = this.#options;
    if (this.#identity === undefined) await this.#begin(first);
    const sayings = turn.sayings();
    const masked = sayings.map(({ text }) => (keepsSecrets ? { text, count: 0 } : maskSecrets(text)));
    const whole = sayings.map(({ speaker }, at) => `${speaker}: ${masked[at]!.text}`).join('\n\n');
    const metadata = {
      [metadataKeys.writtenBy]: 'user and assistant',
      ...(file && { [metadataKeys.source]: file.path }),
      ...projectMetadata(this.#project),
      [originKeys.steps]: turn.steps,
    };
    const request = shorten(whole.split('\n', 1)[0]!, requestCharacters);
    const parts = [...split(whole)].map((part, at) => {
      // Recall finds the neighbours of a memory by its time, so each one is later than the last.
      const statedMs = first.whenMs ?? this.#whenMs ?? file?.modifiedMs;
      this.#whenMs = statedMs && Math.max(statedMs, (this.#whenMs ?? 0) + 1);
      const when = this.#whenMs && new Date(this.#whenMs).toISOString();
      return { content: at === 0 ? part : `${request}\n\n… ${part.trimStart()}`, ...(when && { when }), metadata };
    });
    return {
      kind: 'exchange',
      place: first.place,
      isFirst: this.#exchanges === 0,
      id: exchangeIdOf(this.#identity, this.#exchanges++, first.uuid ?? first.message?.raw ?? ''),
      parts,
      steps: turn.steps,
      project: this.#project,
      secrets: masked.reduce((sum, { count }) => sum + count, 0),
      earlierIds,
      keptEarlierIds: sayings.flatMap((saying) => saying.earlierIds),
    };
  }

  /** A session that is resumed begins with the same message. Only Claude Code gives that an id; Cursor names the file by one. */
  async #begin({ uuid, cwd, message }: ChatEvent): Promise<void> {
    const { file, home } = this.#options;
    this.#identity = uuid ?? [message?.raw, file && basename(file.path, extname(file.path))];
    if (isText(cwd) && isAbsolute(cwd)) this.#project = await projectOf(cwd, home).catch(() => undefined);
  }
}

/** A conversation as exchanges: each request together with what came of it. */
import { basename, extname, isAbsolute } from 'node:path';
import { originKeys, projectMetadata, type Project } from '@engram/agents/origins';
import { projectOf } from '@engram/agents/projects/project';
import { chatEventsOf, type ChatEvent } from './chat-events.js';
import { ConversationFacts, type Heard, type UnlinkedExchange } from './chat-facts.js';
import { isText, remark, type Entry } from './entries.js';
import { ExchangeParts, type TranscriptOptions } from './exchange-parts.js';
import { exchangeIdOf, turnIdOf } from './ids.js';
import { split } from './split-text.js';
import type { Text } from './text.js';
import { Turn } from './turn.js';

interface OpenExchange {
  readonly first: ChatEvent;
  readonly turn: Turn;
  readonly earlierIds: string[];
  readonly heard: Heard;
}

const leftOut =
  "each request was read with its outcome, without tool calls, thinking, attachments, subagents, the client's notices and what the agent said on the way";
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
      // The damaged line may have been the next request.
      if (event.kind === 'failure') open?.turn.keepOutcome();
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
  readonly #parts: ExchangeParts;
  #identity: unknown;
  #project: Project | undefined;
  #exchanges = 0;
  #earlierIdentity: unknown;
  #messages = 0;

  constructor(options: TranscriptOptions) {
    this.#options = options;
    this.#parts = new ExchangeParts(options);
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
    if (this.#identity === undefined) await this.#begin(first);
    const sayings = turn.sayings();
    const details = { ...projectMetadata(this.#project), [originKeys.steps]: turn.steps };
    return {
      kind: 'exchange',
      place: first.place,
      isFirst: this.#exchanges === 0,
      id: exchangeIdOf(this.#identity, this.#exchanges++, first.uuid ?? first.message?.raw ?? ''),
      ...this.#parts.of(sayings, first.whenMs, details),
      steps: turn.steps,
      project: this.#project,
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

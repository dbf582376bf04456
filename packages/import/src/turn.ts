/** Decides what is kept of a request and the work on it: all that the user said, and the replies with which the agent stopped. */
import type { Step } from './chat-events.js';

export interface Saying {
  readonly speaker: 'User' | 'Assistant';
  readonly text: string;
  /** See `turnIdOf`. */
  readonly earlierIds: readonly string[];
}

/** A reply of this length explains something, even if a tool call follows. The last one is kept. */
const findingCharactersMin = 500;

export class Turn {
  /** It only grows, so it tells which of two readings of a transcript is the later one. */
  steps = 0;
  readonly #kept: Saying[] = [];
  /** The last reply, unless the agent has gone on working. */
  #closing: Saying | undefined;
  #finding: Saying | undefined;
  #messageId: unknown;

  add(step: Step, earlierIds: readonly string[]): void {
    this.steps += 1;
    if (step.kind === 'tool-call') this.#closing = undefined;
    else if (step.kind === 'reply') {
      this.#reply(step.text, step.messageId, earlierIds);
    } else {
      this.keepOutcome();
      if (step.kind === 'interjection' && step.question !== undefined)
        this.#kept.push({ speaker: 'Assistant', text: step.question, earlierIds: [] });
      if (step.kind !== 'notice') this.#kept.push({ speaker: 'User', text: step.text, earlierIds });
    }
  }

  /** Whatever follows, it replaces no reply that has come so far. */
  keepOutcome(): void {
    this.#kept.push(...this.#outcome());
    this.#closing = this.#finding = undefined;
  }

  /** Empty for a command to the client, such as `/exit`. */
  sayings(): Saying[] {
    const all = [...this.#kept, ...this.#outcome()];
    return all.length === 1 && /^\/[\w:-]+$/.test(all[0]!.text) ? [] : all;
  }

  #reply(text: string, messageId: unknown, earlierIds: readonly string[]): void {
    const start = messageId !== undefined && messageId === this.#messageId ? this.#closing : undefined;
    this.#messageId = messageId;
    // Some versions write a message again as it grows.
    const whole = start === undefined || text.startsWith(start.text) ? text : `${start.text}\n\n${text}`;
    this.#closing = { speaker: 'Assistant', text: whole, earlierIds: [...(start?.earlierIds ?? []), ...earlierIds] };
    if (whole.length >= findingCharactersMin) this.#finding = this.#closing;
  }

  #outcome(): Saying[] {
    return [...new Set([this.#finding, this.#closing])].filter((saying) => saying !== undefined);
  }
}

import { checkOptions, describeValue, EngramError, wrongArgument } from '@engram/kernel';
import type { CallEffect, CallEvent, RunId } from '../core/calls/messages.js';
import { bytesOf, topicOf } from './call-arguments.js';
import type { RequestContext, RequestHandler } from './swim-requests.js';

type Outcome = Extract<CallEvent, { kind: 'handler-returned' | 'handler-failed' }>;
type Request = Extract<CallEffect, { kind: 'run-handler' }>;

/** A controller costs as much as the rest of a request, so it is created when the handler asks for its signal. */
interface Running {
  controller: AbortController | undefined;
  abortedBy: Error | undefined;
}

/** The handlers of the application, and their runs. */
export class Handlers {
  readonly #byTopic = new Map<string, { readonly handler: RequestHandler }>();
  readonly #running = new Map<RunId, Running>();
  readonly #report: (outcome: Outcome) => void;

  constructor(report: (outcome: Outcome) => void) {
    this.#report = report;
  }

  add(handler: RequestHandler, options: { readonly topic?: string }): () => void {
    if (typeof handler !== 'function')
      throw wrongArgument(`handle takes the function that answers, then { topic }; got ${describeValue(handler)}`);
    checkOptions<typeof options>('handle', options, { topic: true });
    const topic = topicOf(options.topic);
    if (this.#byTopic.has(topic))
      throw new EngramError(
        'invalid_argument',
        `there is a handler ${topic ? `for the topic ${topic}` : 'without a topic'} already`,
        { hint: 'Use another topic, or call the function that the first handle returned.' },
      );
    const entry = { handler };
    this.#byTopic.set(topic, entry);
    return () => {
      if (this.#byTopic.get(topic) === entry) this.#byTopic.delete(topic);
    };
  }

  run(request: Request): void {
    const running: Running = { controller: undefined, abortedBy: undefined };
    this.#running.set(request.run, running);
    void this.#outcome(request, running).then((outcome) => {
      if (this.#running.delete(request.run) && outcome) this.#report(outcome);
    });
  }

  abort(run: RunId, reason: Error): void {
    const running = this.#running.get(run);
    if (!running) return;
    this.#running.delete(run);
    running.abortedBy = reason;
    running.controller?.abort(reason);
  }

  abortAll(reason: Error): void {
    for (const run of this.#running.keys()) this.abort(run, reason);
  }

  async #outcome({ run, from, topic, bytes }: Request, running: Running): Promise<Outcome | undefined> {
    // Code of the application runs after the effects of the current event.
    await undefined;
    if (running.abortedBy) return undefined;
    const handler = this.#byTopic.get(topic)?.handler;
    if (!handler) return { kind: 'handler-failed', run, failure: 'no-handler', text: '' };
    const context: RequestContext = {
      from,
      get signal() {
        running.controller ??= new AbortController();
        if (running.abortedBy) running.controller.abort(running.abortedBy);
        return running.controller.signal;
      },
    };
    try {
      const result = handler(bytes, context);
      // Bytes are copied before the next handler can reuse their buffer.
      const answer = ArrayBuffer.isView(result) ? result : await result;
      return { kind: 'handler-returned', run, bytes: bytesOf(answer ?? '') };
    } catch (error) {
      const text = error instanceof Error ? String(error.message) : describeValue(error);
      return { kind: 'handler-failed', run, failure: 'handler-failed', text };
    }
  }
}

/**
 * Runs what a person would type: HTTP requests with the method, headers and body that curl would send, and the
 * command line as a process.
 */
import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { Agent, request } from 'undici';
import { engramCommand } from '../harness/server-process.js';
import type { Typed } from './nodes.js';
import type { Script } from './script.js';
import { curlLine, shellLine, type HttpRequest } from './shell-lines.js';

export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly tookMs: number;
}

export interface CommandAnswer {
  readonly code: number;
  readonly text: string;
  /** Milliseconds from the first attempt to the start of the attempt that returned this answer. */
  readonly afterMs: number;
}

const answerMs = 15_000;
const commandMs = 30_000;

export class CommandRunner {
  readonly script: Script;
  /** Factor for all timeouts, relative to an idle machine. */
  readonly slack: number;
  readonly #from: 'build' | 'source';
  /** Each request has its own connection, as with `curl`. */
  readonly #agent = new Agent({ pipelining: 0 });

  constructor(script: Script, from: 'build' | 'source', slack: number) {
    this.script = script;
    this.slack = slack;
    this.#from = from;
  }

  async curl(asked: HttpRequest): Promise<Answer> {
    this.script.typed(curlLine(asked));
    const answer = await this.send(asked);
    this.script.answered(answer.text);
    return answer;
  }

  /** Sends a request without showing it. @throws Error if there is no answer within 15 s */
  async send({ url, body }: HttpRequest): Promise<Answer> {
    const from = performance.now();
    const answer = await request(url, {
      dispatcher: this.#agent,
      signal: AbortSignal.timeout(answerMs * this.slack),
      ...(body === undefined
        ? {}
        : { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
    });
    return { status: answer.statusCode, text: await answer.body.text(), tookMs: performance.now() - from };
  }

  /** Repeats the command until the answer is the expected one or the time is up. Shows the last answer. */
  async engram(
    args: readonly string[],
    wanted: (answer: CommandAnswer) => boolean,
    limitMs: number,
  ): Promise<CommandAnswer> {
    this.script.typed(shellLine(['engram', ...args]));
    for (const from = performance.now(); ; await pause(100)) {
      const afterMs = performance.now() - from;
      const answer = { ...(await run([...engramCommand(this.#from), ...args])), afterMs };
      if (!wanted(answer) && performance.now() - from < limitMs) continue;
      this.script.answered(answer.text);
      return answer;
    }
  }

  /** Shows the last matching lines. */
  grep(words: string, { line, text }: Typed): readonly string[] {
    this.script.typed(`${line} | ${shellLine(['grep', words])}`);
    const found = text.split('\n').filter((each) => each.includes(words));
    this.script.answered(`${found.length > 1 ? `… ${found.length - 1} more, then\n` : ''}${found.at(-1) ?? ''}`);
    return found;
  }

  async close(): Promise<void> {
    await this.#agent.close();
  }
}

/** @returns the output of both streams, and the exit code; 1 if a signal ended the process */
function run(args: readonly string[]): Promise<{ code: number; text: string }> {
  return new Promise((settle) => {
    execFile(process.execPath, args, { timeout: commandMs }, (error, stdout, stderr) => {
      settle({ code: error === null ? 0 : typeof error.code === 'number' ? error.code : 1, text: stdout + stderr });
    });
  });
}

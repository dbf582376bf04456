import { Worker } from 'node:worker_threads';

type Operation = 'open' | 'close' | 'write' | 'read' | 'fdatasync' | 'fsync' | 'ftruncate' | 'rename' | 'unlink';
type Reply =
  { readonly result: unknown; readonly error?: undefined } | { readonly error: { readonly message: string } };

const program = `
  const fs = require('node:fs');
  const port = require('node:worker_threads').parentPort;
  port.on('message', ([operation, args]) => {
    try {
      const result = fs[operation + 'Sync'](...args);
      port.postMessage({ result: operation === 'read' ? args[1].subarray(0, result) : result });
    } catch (error) {
      port.postMessage({ error: { ...error, message: error.message } });
    }
  });`;

/** Makes system calls on files, in their order. Only an open call keeps the process alive. */
export class FileThread {
  readonly #worker = new Worker(program, {
    eval: true,
    name: 'engram log',
    execArgv: [],
    env: {},
    resourceLimits: { maxYoungGenerationSizeMb: 2 },
  });
  readonly #waiting: ((reply: Reply) => void)[] = [];
  #ended: Reply | undefined;

  /** @throws if this process may not start a thread */
  constructor() {
    const end = (why: unknown): void => {
      this.#ended ??= { error: { message: `the thread of the log has ended: ${why}` } };
      for (const settle of this.#waiting.splice(0)) settle(this.#ended);
    };
    this.#worker
      .on('error', end)
      .on('exit', end)
      .on('message', (reply: Reply) => {
        this.#waiting.shift()?.(reply);
        if (this.#waiting.length === 0) this.#worker.unref();
      });
    this.#worker.unref();
  }

  /** Takes the arguments of the function of `node:fs`. `read` resolves to the bytes. */
  call<Result = void>(operation: Operation, ...args: readonly unknown[]): Promise<Result> {
    return new Promise((resolve, reject) => {
      const settle = (reply: Reply): void =>
        reply.error
          ? reject(Object.assign(new Error(reply.error.message), reply.error))
          : resolve(reply.result as Result);
      if (this.#ended) return settle(this.#ended);
      this.#worker.postMessage([operation, args]);
      if (this.#waiting.push(settle) === 1) this.#worker.ref();
    });
  }

  /** Also closes the files that are still open. */
  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}

import { Worker } from 'node:worker_threads';

type Operation = 'open' | 'close' | 'write' | 'read' | 'fdatasync' | 'fsync' | 'ftruncate' | 'rename' | 'unlink';
type Reply =
  { readonly result: unknown; readonly error?: undefined } | { readonly error: { readonly message: string } };

const sharedBytesMax = 256 * 1024;

/** The thread runs no event loop: it sleeps until the count of calls changes. A call is the shared write, or else the next message. */
const program = `
  const fs = require('node:fs');
  const { parentPort: port, receiveMessageOnPort, workerData: { calls, write, bytes } } = require('node:worker_threads');
  function perform() {
    const length = write[0];
    write[0] = 0;
    if (length > 0) return fs.writeSync(write[1], bytes, 0, length, write[2]);
    const [operation, args] = receiveMessageOnPort(port).message;
    const result = fs[operation + 'Sync'](...args);
    return { result: operation === 'read' ? args[1].subarray(0, result) : result };
  }
  for (let done = 0; ; done = (done + 1) | 0) {
    while (Atomics.load(calls, 0) === done) Atomics.wait(calls, 0, done);
    try {
      port.postMessage(perform());
    } catch (error) {
      port.postMessage({ error: { ...error, message: error.message } });
    }
  }`;

/** Makes system calls on files, in their order. Only an open call keeps the process alive. */
export class FileThread {
  readonly #shared = {
    calls: new Int32Array(new SharedArrayBuffer(4)),
    /** The length, the descriptor and the offset. These and `bytes` are filled only while no call is open. */
    write: new Float64Array(new SharedArrayBuffer(24)),
    bytes: new Uint8Array(new SharedArrayBuffer(sharedBytesMax)),
  };
  readonly #worker = new Worker(program, {
    eval: true,
    name: 'engram log',
    workerData: this.#shared,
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
      .on('message', (reply: Reply | number) => {
        this.#waiting.shift()?.(typeof reply === 'number' ? { result: reply } : reply);
        if (this.#waiting.length === 0) this.#worker.unref();
      });
    this.#worker.unref();
  }

  /** Takes the arguments of the function of `node:fs`. `read` resolves to the bytes. */
  call<Result = void>(operation: Operation, ...args: readonly unknown[]): Promise<Result> {
    return this.#open(() => this.#worker.postMessage([operation, args]));
  }

  /** Resolves to the number of bytes written. Shared memory saves the usual write the cost of a message. */
  write(fd: number | undefined, bytes: Uint8Array, offset: number): Promise<number> {
    const { length } = bytes;
    // A view would be sent with its whole buffer.
    if (fd === undefined || length === 0 || length > sharedBytesMax || this.#waiting.length > 0)
      return this.call('write', fd, new Uint8Array(bytes), 0, length, offset);
    return this.#open(() => {
      const { write } = this.#shared;
      this.#shared.bytes.set(bytes);
      write[0] = length;
      write[1] = fd;
      write[2] = offset;
    });
  }

  #open<Result>(send: () => void): Promise<Result> {
    return new Promise((resolve, reject) => {
      const settle = (reply: Reply): void =>
        reply.error
          ? reject(Object.assign(new Error(reply.error.message), reply.error))
          : resolve(reply.result as Result);
      if (this.#ended) return settle(this.#ended);
      send();
      Atomics.add(this.#shared.calls, 0, 1);
      Atomics.notify(this.#shared.calls, 0);
      if (this.#waiting.push(settle) === 1) this.#worker.ref();
    });
  }

  /** Also closes the files that are still open. */
  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}

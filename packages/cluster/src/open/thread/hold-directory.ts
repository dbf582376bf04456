/** Runs the node of a directory on a thread, where the application's stalls and fake timers do not reach it. */
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { MessageChannel, Worker, type MessagePort } from 'node:worker_threads';
import type { DiscoverySource } from '@engram/discovery';
import { EngramError, type Log } from '@engram/kernel';
import { lockFileName } from '@engram/kernel/internal/node';
import { systemRandom } from '@engram/kernel/node';
import { openDataDirectory } from '../../node/storage/data-directory.js';
import { defaultStoreBytes, memoryLimits } from '../../node/store/default-bound.js';
import type { HeldNode, NodeOrder } from '../devices.js';
import { receivedError, sentError } from '../protocol/messages.js';
import { threadCode } from './thread-code.js';
import type { FromThread, SourceCall, ThreadOrder, ToThread } from './thread-messages.js';

/** Invariant: the directory stays locked until the node has ended. */
export async function holdDirectory({ settings: given, source, log }: NodeOrder): Promise<HeldNode> {
  // The thread does not see the flags that limit its heap.
  const settings = { ...given, storeBytesMax: given.storeBytesMax ?? defaultStoreBytes(memoryLimits()) };
  const directory = await openDataDirectory(settings.directory, undefined, systemRandom());
  await keepOutOfGit(directory.path).catch(() => undefined);
  const { port1: port, port2 } = new MessageChannel();
  const post = (message: ToThread): void => port.postMessage(message);
  const described = source && { name: source.name, refreshMs: source.refreshMs, timeoutMs: source.timeoutMs };
  const worker = start(port2, { id: directory.nodeId, walPath: directory.walPath, settings, source: described }, log);
  let isRunning = false;
  let onStarted: (none: undefined) => void;
  const started = new Promise<undefined>((resolve) => (onStarted = resolve));
  const ended = new Promise<EngramError | undefined>((resolve) => {
    worker?.on('error', (cause) =>
      resolve(new EngramError('internal', `The node's thread has failed: ${cause}`, { cause })),
    );
    port.on('message', (message: FromThread) => {
      if (message.kind === 'started') onStarted(undefined);
      else if (message.kind === 'ended') resolve(message.error && receivedError(message.error));
      else if (message.kind === 'log') log[message.level](message.details, message.message);
      else
        ask(source!, message.call)
          .then((result) => post({ kind: 'source', id: message.id, result }))
          .catch((error: unknown) => post({ kind: 'source', id: message.id, error: sentError(error) }));
    });
  }).then(async (error) => {
    if (error && isRunning) log.error({ err: error }, 'the node of this process has ended');
    isRunning = false;
    port.close();
    await worker?.terminate();
    await directory.release();
    return error;
  });
  port.unref();
  worker?.unref();
  const error = await Promise.race([started, ended]);
  if (error) throw error;
  isRunning = true;
  return {
    get isRunning() {
      return isRunning;
    },
    async stop() {
      post({ kind: 'stop' });
      await ended;
    },
  };
}

/** Returns undefined if the node has to run on this thread. */
function start(port: MessagePort, order: ThreadOrder, log: Log): Worker | undefined {
  const program = `((require, { port, order }, module = {}) => { (() => {${threadCode()}\n})(); return module.exports.run(port, order); })`;
  try {
    return new Worker(`${program}(require, require('node:worker_threads').workerData)`, {
      eval: true,
      name: 'engram',
      workerData: { port, order },
      transferList: [port],
      // What the application preloads, such as a tracer or its own modules, must not run again.
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: '' },
    });
  } catch (error) {
    log.warn(
      { reason: (error as Error).message },
      "no thread can start, so the node runs on the application's, and keeps the process alive until close()",
    );
    runInThisContext(program)(process.getBuiltinModule, { port, order });
    return undefined;
  }
}

async function ask(source: DiscoverySource, call: SourceCall): Promise<unknown> {
  const options = { signal: AbortSignal.timeout(source.timeoutMs) };
  return call.method === 'register' ? source.register?.(call.self, options) : source[call.method]?.(options);
}

/** A directory that has files of the user is theirs to ignore. */
async function keepOutOfGit(path: string): Promise<void> {
  const isOurs = (name: string): boolean => name.startsWith(lockFileName) || ['node.json', '.DS_Store'].includes(name);
  if ((await readdir(path)).every(isOurs)) await writeFile(join(path, '.gitignore'), '*\n');
}

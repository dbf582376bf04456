/** Both ends of the channel to the index thread. The main thread can wait for an answer without a turn of its event loop. */
import { types } from 'node:util';
import { MessageChannel, receiveMessageOnPort, type MessagePort, type Worker } from 'node:worker_threads';
import {
  IndexCopies,
  type IndexAnswer,
  type Indexer,
  type IndexerEvents,
  type IndexJob,
} from '../../core/backlog/index-jobs.js';
import { countBuffers } from '../thread-ram.js';

/** What the index thread is started with. */
export interface IndexPort {
  readonly port: MessagePort;
  /** One number in shared memory, which grows after each reply is posted. */
  readonly replies: Int32Array;
}

type Reply = IndexAnswer | { readonly error: unknown };

/** So long a filtered list may have to wait. Between two jobs, the thread waits for a turn of the main thread. */
const jobMs = 25;

/** On the index thread. */
export function serveIndexJobs({ port, replies }: IndexPort): void {
  const copies = new IndexCopies();
  port.on('message', (job: IndexJob) => {
    const untilMs = performance.now() + jobMs;
    try {
      port.postMessage(copies.perform(job, () => performance.now() < untilMs) satisfies Reply);
    } catch (error) {
      port.postMessage({ error } satisfies Reply);
    }
    Atomics.add(replies, 0, 1);
    Atomics.notify(replies, 0);
  });
}

/** On the main thread. The thread keeps the process alive only while it starts or has a job. */
export function startIndexer(events: IndexerEvents, startWorker: (port: IndexPort) => Worker): Indexer {
  const { port1: port, port2 } = new MessageChannel();
  const replies = new Int32Array(new SharedArrayBuffer(4));
  const worker = startWorker({ port: port2, replies });
  let isEnded = false;
  const fail = (error: unknown): void => {
    if (!isEnded) events.failed(error);
  };
  worker.on('error', fail).on('exit', (code) => fail(new Error(`the index thread exited with ${code}`)));
  worker.once('message', () => {
    if (isEnded) return;
    worker.unref();
    events.ready();
  });
  port.on('messageerror', fail).on('message', (reply: Reply) => {
    if (isEnded) return;
    port.unref();
    if ('error' in reply) events.failed(reply.error);
    else events.answered(counted(reply));
  });
  port.unref();
  return {
    send(job) {
      port.postMessage(job);
      port.ref();
    },
    receive(waitMs) {
      const reply = nextReply({ port, replies }, waitMs);
      if (reply === undefined) return undefined;
      port.unref();
      if ('error' in reply) throw reply.error;
      return counted(reply);
    },
    async end() {
      isEnded = true;
      port.close();
      await worker.terminate();
    },
  };
}

function counted(answer: IndexAnswer): IndexAnswer {
  const made = answer.update.arrays.flatMap(([, array]) => (typeof array === 'number' ? [] : [array.buffer]));
  // The thread's other buffers arrive as copies, which this thread has made.
  countBuffers(new Set(made.filter((buffer) => types.isSharedArrayBuffer(buffer))));
  return answer;
}

function nextReply({ port, replies }: IndexPort, waitMs: number): Reply | undefined {
  for (;;) {
    // The number may still grow for the last reply, which was received as an event.
    const seen = Atomics.load(replies, 0);
    const received = receiveMessageOnPort(port);
    if (received !== undefined) return received.message as Reply;
    if (Atomics.wait(replies, 0, seen, waitMs) === 'timed-out') return undefined;
  }
}

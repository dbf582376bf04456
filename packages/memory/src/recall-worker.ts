/** The entry of a thread that answers recalls (`node/worker-threads.ts`). */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import type { JobAnswer, JobMessage } from './core/pool/messages.js';
import { TableCopies } from './core/pool/table-copies.js';
import { isEnglish } from './core/text/related-terms.js';
import { useScratchArea } from './core/vectors/scratch-areas.js';
import { avoidWebAssembly } from './core/web-assembly.js';
import { committedVectors } from './node/recall/committed-vectors.js';
import { JobSignals } from './node/recall/job-signals.js';
import type { WorkerData } from './node/worker-threads.js';

const port = parentPort!;
const given = workerData as WorkerData;
if (given.avoidsWebAssembly) avoidWebAssembly();
if (given.vectors) useScratchArea(given.vectors.scratchArea);
const signals = new JobSignals(given.signals);
const copies = new TableCopies(given.vectors && committedVectors(given.vectors.file));

/**
 * A message costs the main thread much of what a quick recall does. So the answers to jobs that are waiting share one. More of
 * them would leave this thread without jobs while the main thread responds.
 */
const perMessage = { answersMax: 4, ms: 1 };

port.on('message', (first: JobMessage) => {
  const untilMs = performance.now() + perMessage.ms;
  const answers = [answer(first)];
  while (answers.length < perMessage.answersMax && performance.now() < untilMs) {
    const next = receiveMessageOnPort(port);
    if (next === undefined) break;
    answers.push(answer(next.message as JobMessage));
  }
  port.postMessage(answers);
});

function answer(job: JobMessage): JobAnswer {
  copies.receive(job);
  return signals.unlessSkipped(job.number, () => copies.answer(job));
}

// Parses the table of related words, so that no recall waits for that.
isEnglish('');
port.postMessage('ready');

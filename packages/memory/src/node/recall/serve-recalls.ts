import { receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import type { JobAnswer, JobMessage, VectorAccess } from '../../core/pool/messages.js';
import { TableCopies } from '../../core/pool/table-copies.js';
import { isEnglish } from '../../core/text/related-terms.js';
import { useScratchArea } from '../../core/vectors/scratch-areas.js';
import { committedVectors } from './committed-vectors.js';
import { JobSignals } from './job-signals.js';

/**
 * A message costs the main thread much of what a quick recall does. So the answers to jobs that are waiting share one. More of
 * them would leave this thread without jobs while the main thread responds.
 */
const perMessage = { answersMax: 4, ms: 1 };

/** On a thread that answers recalls. */
export function serveRecalls(port: MessagePort, shared: SharedArrayBuffer, vectors: VectorAccess | undefined): void {
  if (vectors) useScratchArea(vectors.scratchArea);
  const signals = new JobSignals(shared);
  const copies = new TableCopies(vectors && committedVectors(vectors.file));
  const answer = (job: JobMessage): JobAnswer => {
    copies.receive(job);
    return signals.unlessSkipped(job.number, () => copies.answer(job));
  };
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
  // Parses the table of related words, so that no recall waits for that.
  isEnglish('');
}

/** The entry of a thread that answers recalls (`node/worker-threads.ts`). */
import { parentPort, workerData } from 'node:worker_threads';
import type { JobMessage } from './core/pool/messages.js';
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

port.on('message', (job: JobMessage) => {
  copies.receive(job);
  port.postMessage(signals.unlessSkipped(job.number, () => copies.answer(job)));
});

// Parses the table of related words, so that no recall waits for that.
isEnglish('');
port.postMessage('ready');

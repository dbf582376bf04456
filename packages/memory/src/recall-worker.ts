/** The entry of a thread that answers recalls, indexes, or writes a segment (`node/worker-threads.ts`). */
import { parentPort, workerData } from 'node:worker_threads';
import { avoidWebAssembly } from './core/web-assembly.js';
import { serveIndexJobs } from './node/recall/index-port.js';
import { serveRecalls } from './node/recall/serve-recalls.js';
import { serveSegmentWrite } from './node/segments/writer-port.js';
import type { WorkerData } from './node/worker-threads.js';

const given = workerData as WorkerData;
if (given.avoidsWebAssembly) avoidWebAssembly();
if (given.name === 'index') serveIndexJobs(given);
else if (given.name === 'segment') serveSegmentWrite(given);
else serveRecalls(parentPort!, given.signals, given.vectors);
parentPort!.postMessage('ready');

// Runs the job of `job.ts`, and prints what it would write to a database.
//
//   npx tsx singleton-job.ts OWN_PORT OTHER_PORTS...
import { systemHost } from '@engram/kernel/node';
import { startJob } from './job.js';

const ports = process.argv.slice(2);
const [own = '7101'] = ports;

const peers = ports.map((port) => `127.0.0.1:${port}`);
const job = await startJob(
  { host: systemHost, name: `worker-${own}`, address: `127.0.0.1:${own}`, peers },
  { lastReport: async () => 0, save: async (token, report) => console.log(`token ${token}: report ${report}`) },
);
console.log(`worker-${own} waits for its turn`);
process.once('SIGINT', () => void job.close());

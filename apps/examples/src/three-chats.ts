// Runs the chat as three processes behind one port. A process that ends is started again, and SIGHUP replaces one after the other.
//
//   PORT=8300 npx tsx three-chats.ts
import cluster, { type Worker } from 'node:cluster';
import { once } from 'node:events';

if (cluster.isPrimary) supervise();
else await import('./serve-chat.js');

function supervise(): void {
  // With round-robin, a connection that is handed to a process as it dies hangs for good.
  cluster.schedulingPolicy = cluster.SCHED_NONE;
  const workers: Worker[] = [];
  const listening = new Set<Worker>();
  cluster.on('listening', (worker) => worker.isDead() || listening.add(worker));
  const start = (number: number): void => {
    const name = `chat-${number + 1}`;
    const worker = cluster.fork({ CHAT_NAME: name });
    workers[number] = worker;
    worker.once('exit', (code, signal) => {
      const hasListened = listening.delete(worker);
      if (hasListened || ['SIGKILL', 'SIGTERM', 'SIGINT', 'SIGHUP'].includes(signal)) return start(number);
      // It would fail again, for example because the port is taken.
      console.error(`${name} could not start: it ended with ${signal ?? code}.`);
      for (const other of workers) other.process.kill('SIGTERM');
      process.exit(1);
    });
  };
  [0, 1, 2].forEach(start);

  const untilAllListen = async (): Promise<void> => {
    while (listening.size < workers.length) await once(cluster, 'listening');
  };
  let rollout = Promise.resolve();
  process.on('SIGHUP', () => {
    rollout = rollout.then(untilAllListen).then(async () => {
      for (const worker of workers) {
        worker.process.kill('SIGTERM');
        await once(worker, 'exit');
        await untilAllListen();
      }
      console.log('All processes are replaced.');
    });
  });
  console.log(`Kill any process. To replace all in turn: kill -HUP ${process.pid}`);
}

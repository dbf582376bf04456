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
  const start = (number: number): void => {
    // One that never got to listen would fail again, for example because a port is taken.
    let onExit = (): void => process.exit(1);
    workers[number] = cluster
      .fork({ CHAT_NAME: `chat-${number + 1}` })
      .once('listening', () => (onExit = () => start(number)))
      .once('exit', () => onExit());
  };
  [0, 1, 2].forEach(start);

  let rollout = Promise.resolve();
  process.on('SIGHUP', () => {
    rollout = rollout.then(async () => {
      for (const number of workers.keys()) {
        workers[number]!.process.kill('SIGTERM');
        await once(workers[number]!, 'exit');
        await once(workers[number]!, 'listening');
      }
      console.log('All processes are replaced.');
    });
  });
  console.log(`Kill any process. To replace all in turn: kill -HUP ${process.pid}`);
}

// Runs `chat.ts` as three processes behind one port. A process that ends is started again, and SIGHUP replaces one after the other.
//
//   npx tsx three-chats.ts [HTTP_PORT [PORT PORT PORT]]
import cluster, { type Worker } from 'node:cluster';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { startChat } from './chat.js';

const [httpPort = '8300', ...given] = process.argv.slice(2);
const peers = (given.length > 0 ? given : ['7301', '7302', '7303']).map((port) => `127.0.0.1:${port}`);
const secretFile = 'data/chat-secret';

if (cluster.isPrimary) supervise();
else await serve(Number(process.env['CHAT_NUMBER']));

async function serve(number: number): Promise<void> {
  const name = `chat-${number + 1}`;
  const [secret, announce] = [readFileSync(secretFile, 'utf8'), process.env['ANNOUNCE'] ?? '* * * * *'];
  const chat = await startChat({ name, address: peers[number]!, peers, secret, announce });
  process.once('SIGTERM', () => {
    // A browser may hold a connection on which it never sends a request.
    setTimeout(() => chat.server.closeAllConnections(), 2_000);
    void chat.close().finally(() => process.exit());
  });
  await chat.ready();
  await once(chat.server.listen(Number(httpPort), '127.0.0.1'), 'listening');
  console.log(`${name} has pid ${process.pid} and serves http://127.0.0.1:${httpPort}`);
}

function supervise(): void {
  mkdirSync('data', { recursive: true });
  if (!existsSync(secretFile)) writeFileSync(secretFile, randomUUID(), { mode: 0o600 });
  // With round-robin, a connection that is handed to a process as it dies hangs for good.
  cluster.schedulingPolicy = cluster.SCHED_NONE;
  const workers: Worker[] = [];
  const start = (number: number): void => {
    // One that never got to listen would fail again, for example because a port is taken.
    let onExit = (): void => process.exit(1);
    workers[number] = cluster
      .fork({ CHAT_NUMBER: number })
      .once('listening', () => (onExit = () => start(number)))
      .once('exit', () => onExit());
  };
  peers.forEach((_, number) => start(number));

  let rollout = Promise.resolve();
  process.on('SIGHUP', () => {
    rollout = rollout.then(async () => {
      for (const number of peers.keys()) {
        workers[number]!.process.kill('SIGTERM');
        await once(workers[number]!, 'exit');
        await once(workers[number]!, 'listening');
      }
      console.log('All processes are replaced.');
    });
  });
  console.log(`Kill any process. To replace all in turn: kill -HUP ${process.pid}`);
}

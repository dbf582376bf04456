/** Membership in a Worker: the member stays alive while the main thread is blocked. */
import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { createSwim } from '@engram/swim';

interface Options {
  readonly name: string;
  readonly peers: readonly string[];
}

if (isMainThread) {
  // A service starts one member. The second stands for another process, and watches the first.
  const reports = await startMember({ name: 'reports-1', peers: [] });
  const gateway = await startMember({ name: 'gateway-1', peers: [reports.address] });
  gateway.worker.on('message', (change: string) => console.log('gateway-1 heard:', change));

  // On the thread of the member, this would be a death.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 8_000);
  console.log('the main thread was blocked for 8 s');

  for (const { worker } of [reports, gateway]) {
    worker.postMessage('leave');
    await once(worker, 'exit');
  }
} else {
  const main = parentPort!;
  const node = await createSwim({ cluster: 'orders', listen: '127.0.0.1:0', ...(workerData as Options) });
  await node.join();
  main.postMessage(node.address);
  for (const type of ['dead', 'left'] as const)
    node.on(type, ({ member }) => member.name !== node.name && main.postMessage(`${member.name} ${type}`));

  await once(main, 'message');
  await node.leave();
  await node.close();
}

async function startMember(options: Options): Promise<{ worker: Worker; address: string }> {
  const worker = new Worker(new URL(import.meta.url), { workerData: options });
  const [address] = (await once(worker, 'message')) as [string];
  return { worker, address };
}

/* It prints:
the main thread was blocked for 8 s
gateway-1 heard: reports-1 left
*/

/** One node of the benchmark. It writes for as long as it is told, and ends with its parent. */
import { startClusterNode } from '@engram/cluster';
import { openMemoryNode } from '@engram/engine';

export interface Load {
  readonly inFlight: number;
  readonly ms: number;
}

process.on('disconnect', () => process.exit());
const [library, json] = process.argv.slice(2);
const options = JSON.parse(json!);
const text = 'The ferry to Bergen leaves at nine.'.repeat(10);
const node =
  library === 'engine'
    ? await openMemoryNode(options)
    : await startClusterNode(options, { apply() {}, snapshot: () => [], merge() {} });
/** The first writes of a cold cluster take long on a busy machine. */
const timeoutMs = 60_000;
const write = (space: string): Promise<unknown> =>
  'remember' in node ? node.remember(text, { space, timeoutMs }) : node.append(space, Buffer.from(text), { timeoutMs });

async function writesPerSecond({ inFlight, ms }: Load): Promise<number> {
  await node.ready();
  const beganMs = performance.now();
  let writes = 0;
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      while (performance.now() - beganMs < ms) await write(`space-${writes++ % 64}`);
    }),
  );
  return (1_000 * writes) / (performance.now() - beganMs);
}

process.on('message', (load: Load) => void writesPerSecond(load).then((rate) => process.send!(rate)));
process.send!(node.address);

/** A library node that makes the calls which its parent sends. */
import { startClusterNode } from '@engram/cluster';
import { EngramError } from '@engram/kernel';

export type Method = keyof typeof methods;

export interface Reply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: { readonly message: string; readonly retryable: boolean; readonly details?: object };
}

process.on('disconnect', () => process.exit());
const node = await startClusterNode(JSON.parse(process.argv[2]!));
const store = node.store<number>();
process.once('SIGTERM', () => void node.leave().finally(() => process.exit()));

const methods = {
  getEntry: store.getEntry.bind(store),
  set: store.set.bind(store),
  delete: store.delete.bind(store),
  increment: store.increment.bind(store),
  add: (key: string, by: number, options: object) => store.update(key, (present = 0) => present + by, options),
  async scan(prefix: string, options: object) {
    const rows = [];
    for await (const row of store.scan(prefix, options)) rows.push(row);
    return rows;
  },
  firstReport: (key: string) =>
    new Promise((resolve) => {
      const stop = store.watch(key, (value) => (stop(), resolve(value)));
    }),
  primaries: (keys: readonly string[]) => keys.map((key) => node.replica(key).primary),
  isSettled: () => node.waitsFor === undefined && node.metrics().partitions.underReplicated === 0,
  keys: () => node.metrics().store.keys,
};

process.on('message', async ([id, method, args]: [number, Method, never[]]) => {
  try {
    process.send!({ id, result: await Reflect.apply(methods[method], undefined, args) });
  } catch (error) {
    const { retryable = false, details = {} } = error instanceof EngramError ? error : {};
    process.send!({ id, error: { message: (error as Error).stack, retryable, details } });
  }
});
process.send!('started');
